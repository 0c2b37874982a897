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

// maxSummarizedBody is the size in bytes of the largest request body that summarize parses. Only
// requests to sign a block are larger.
const maxSummarizedBody = 16 << 10

// requestSummary is what the proxy needs to know of a signing request. It is zero for any other
// request.
type requestSummary struct {
	// kind is the request's type in upper case.
	kind string
	// slot is set for attestations and selection proofs.
	slot int64
}

// summarizedBody is a request body together with its summary.
type summarizedBody struct {
	body    []byte
	summary requestSummary
}

// summarize extracts the type and slot from the body of a signing request. For a malformed body it
// returns a zero summary, and leaves it to the node to report the error. It caches the last result,
// because many keys sign the same message.
func (p *Proxy) summarize(body []byte) requestSummary {
	if last := p.lastSummarized.Load(); last != nil && bytes.Equal(last.body, body) {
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
	if len(body) > maxSummarizedBody || json.Unmarshal(body, &fields) != nil {
		return requestSummary{}
	}
	slot, _ := cmp.Or(fields.Attestation.Slot, fields.Selection.Slot).Int64()
	m := requestSummary{kind: strings.ToUpper(fields.Type), slot: slot}
	p.lastSummarized.Store(&summarizedBody{body, m})
	return m
}
