package signer

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// maxProposalRequests is how many requests a [ProposalLog] keeps.
const maxProposalRequests = 48

// ProposalLog has a node's latest signing requests that can explain a failed proposal: all requests
// for execution payloads, and the refused requests for blocks. The signing history has the signed
// blocks. Members of different versions exchange the log.
type ProposalLog struct {
	// Since is the time since which the log is complete.
	Since    time.Time         `json:"since"`
	Requests []ProposalRequest `json:"requests,omitempty"`
}

// ProposalRequest is a request for a payload's envelope, or else for a block or its RANDAO reveal.
type ProposalRequest struct {
	At      time.Time `json:"at"`
	Slot    uint64    `json:"slot"`
	Key     string    `json:"key"`
	Payload bool      `json:"payload,omitempty"`
	// Refusal is the reason of a failure. It is empty if the request was signed.
	Refusal string `json:"refusal,omitempty"`
}

// proposalRecorder keeps this node's [ProposalLog].
type proposalRecorder struct {
	mu  sync.Mutex
	log ProposalLog
}

// recordFailure records a failure if it belongs to a proposal. A request without a readable slot
// is recorded for the present slot.
func (p *proposalRecorder) recordFailure(now time.Time, presentSlot uint64, f Failure) {
	forPayload := f.Type == message.TypeExecutionPayloadEnvelope
	forBlock := f.Type == message.TypeBlock || f.Type == message.TypeBlockV2 || f.Type == message.TypeRandaoReveal
	if (forPayload || forBlock) && f.Reason != string(fsm.LostRace) {
		p.add(ProposalRequest{
			At:      now,
			Slot:    cmp.Or(f.Slot, presentSlot),
			Key:     keyText(f.Key),
			Payload: forPayload,
			Refusal: f.Reason,
		})
	}
}

func (p *proposalRecorder) add(r ProposalRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.log.Requests) == maxProposalRequests {
		p.log.Since = p.log.Requests[0].At
		p.log.Requests = slices.Delete(p.log.Requests, 0, 1)
	}
	p.log.Requests = append(p.log.Requests, r)
}

// Proposals returns the latest requests that can explain a failed proposal.
func (s *Signer) Proposals() ProposalLog {
	s.proposals.mu.Lock()
	defer s.proposals.mu.Unlock()
	return ProposalLog{s.proposals.log.Since, slices.Clone(s.proposals.log.Requests)}
}
