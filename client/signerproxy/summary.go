package signerproxy

import (
	"bytes"
	"encoding/json"
)

// summary is what the proxy needs to know of a signing request.
type summary struct {
	Type        string `json:"type"`
	Attestation struct {
		Slot json.Number `json:"slot"`
	} `json:"attestation"`

	body []byte
}

// peek does not read long requests, which are blocks, and leaves it to the node to say what is wrong with one.
func (p *Proxy) peek(body []byte) (m summary) {
	if last := p.peeked.Load(); last != nil && bytes.Equal(last.body, body) { // many keys sign the same
		return *last
	}
	if len(body) > 16<<10 || json.Unmarshal(body, &m) != nil {
		return summary{}
	}
	m.body = body
	p.peeked.Store(&m)
	return m
}
