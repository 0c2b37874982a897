package signer

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// maxProposalRequests is how many requests a [ProposalLog] keeps. It is enough for a cluster that
// proposes in every slot: for the three epochs until the chain is read, and for the 128 failed
// proposals that a [watcher.Summary] can list.
const maxProposalRequests = 256

// refusedPayloadMemory is how long a refused payload stays at least. The refusal itself can prove a
// loss, also in an epoch that the leader could not read.
const refusedPayloadMemory = time.Hour

// ProposalLog has a node's signing requests that can explain a failed proposal: the requests for
// execution payloads, and the refused requests for blocks. The signing history has the signed
// blocks. A request stays until the chain is read for its slot, and after that for as long as its
// proposal is listed as failed. Members of different versions exchange the log.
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
	// failed has the slots of the failed proposals in the latest summary of the chain.
	failed map[uint64]bool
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

// add records a request, unless it repeats one. A full log drops its oldest request, but those of
// failed proposals last.
func (p *proposalRecorder) add(r ProposalRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	isRepeated := slices.ContainsFunc(p.log.Requests, func(earlier ProposalRequest) bool {
		earlier.At = r.At
		return earlier == r
	})
	if isRepeated {
		return
	}
	if len(p.log.Requests) == maxProposalRequests {
		i := max(0, slices.IndexFunc(p.log.Requests, func(r ProposalRequest) bool { return !p.failed[r.Slot] }))
		if at := p.log.Requests[i].At; at.After(p.log.Since) {
			p.log.Since = at
		}
		p.log.Requests = slices.Delete(p.log.Requests, i, i+1)
	}
	p.log.Requests = append(p.log.Requests, r)
}

// Proposals returns the requests that can explain a failed proposal. It first drops those that the
// latest summary of the chain has made superfluous. The summary can be nil.
func (s *Signer) Proposals(chain *watcher.Summary) ProposalLog {
	p := &s.proposals
	p.mu.Lock()
	defer p.mu.Unlock()
	if chain != nil && chain.Epoch > 0 {
		firstUnread := (chain.Epoch + 1) * uint64(s.chain.SlotsPerEpoch) //nolint:gosec // positive
		p.failed = chain.FailedSlots()
		p.log.Requests = slices.DeleteFunc(p.log.Requests, func(r ProposalRequest) bool {
			isRecentRefusal := r.Payload && r.Refusal != "" && time.Since(r.At) < refusedPayloadMemory
			return r.Slot < firstUnread && !p.failed[r.Slot] && !isRecentRefusal
		})
	}
	return ProposalLog{p.log.Since, slices.Clone(p.log.Requests)}
}
