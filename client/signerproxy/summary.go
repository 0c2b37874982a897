package signerproxy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
)

// These are the types of signing requests that the proxy distinguishes.
const (
	attestationType  = "ATTESTATION"
	syncMessageType  = "SYNC_COMMITTEE_MESSAGE"
	selectionType    = "AGGREGATION_SLOT"
	registrationType = "VALIDATOR_REGISTRATION"
)

// maxPeekedBody is the size in bytes of the largest request body that peek parses. Only requests to sign a block are larger.
const maxPeekedBody = 16 << 10

// summary is what the proxy needs to know of a signing request. It is zero for any other request.
type summary struct {
	// kind is the request's type in upper case.
	kind string
	// slot is set for attestations and selection proofs.
	slot int64
}

// peeked is a request body together with its summary.
type peeked struct {
	body    []byte
	summary summary
}

// peek extracts the type and slot from the body of a signing request. For a malformed body it returns a zero summary, and
// leaves it to the node to report the error. It caches the last result, because many keys sign the same message.
func (p *Proxy) peek(body []byte) summary {
	if last := p.peeked.Load(); last != nil && bytes.Equal(last.body, body) {
		return last.summary
	}
	type withSlot struct {
		Slot json.Number `json:"slot"`
	}
	var fields struct {
		Type        string   `json:"type"`
		Attestation withSlot `json:"attestation"`
		Selection   withSlot `json:"aggregation_slot"`
	}
	if len(body) > maxPeekedBody || json.Unmarshal(body, &fields) != nil {
		return summary{}
	}
	slot, _ := cmp.Or(fields.Attestation.Slot, fields.Selection.Slot).Int64()
	m := summary{kind: strings.ToUpper(fields.Type), slot: slot}
	p.peeked.Store(&peeked{body, m})
	return m
}
