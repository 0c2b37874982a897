package facts

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// SignaturesOf returns the pods of shared pools for which the slot's block was signed, as far as
// the members' reports still list them.
func (f *Facts) SignaturesOf(slot uint64) (signed []shares.SignedBlock) {
	for _, member := range f.Cluster.Members {
		for _, b := range f.Reports[member.ID].Blocks {
			if b.Slot == slot {
				signed = append(signed, b)
			}
		}
	}
	return signed
}

// MispaidBlocks returns the blocks whose fees did not go to their pool's fee recipient. In a shared
// pool, several pods can use one key, so the key does not identify the proposing pod. MispaidBlocks
// looks that pod up in the members' lists of recently signed blocks, and leaves it empty if the
// block is no longer listed.
func (f *Facts) MispaidBlocks() []watcher.Proposal {
	list := slices.Clone(f.Chain.Mispaid)
	for i := range list {
		if signed := f.SignaturesOf(list[i].Slot); len(signed) > 0 && list[i].Pod == "" {
			list[i].Namespace = signed[0].Namespace
			list[i].Pod = signed[0].Pod
		}
	}
	return list
}

// ProposalFailure says what a proposal lacks.
type ProposalFailure uint8

// A proposal lacks its block, or only the payload of its block.
const (
	NoBlock ProposalFailure = iota
	NoPayload
)

// ProposalOf returns a proposal as the API shows it, without the reason of a failure.
func ProposalOf(p watcher.Proposal) wire.Proposal {
	return wire.Proposal{
		Pool: p.Pool, Namespace: p.Namespace, Pod: p.Pod, Slot: httpserver.Int(p.Slot), At: p.At, Pubkey: p.Pubkey,
		PaidTo: p.PaidTo, OwedTo: p.OwedTo, PaidBy: p.PaidBy,
	}
}

// ExplainProposal finds the reason of a failed proposal. The leader's reason is based on the
// replicated state, and is refined with the signing requests that the members have logged.
func (f *Facts) ExplainProposal(p watcher.Proposal, lacks ProposalFailure) wire.Proposal {
	explained := ProposalOf(p)
	explained.Why = cmp.Or(wire.MissReason(p.Why), wire.MissReasonUnknown)
	if p.Why != "" && p.Why != duty.WhyNotSigned {
		return explained
	}
	requests := requestsFor(f, p, lacks)
	signed := slices.ContainsFunc(requests, func(r signer.ProposalRequest) bool { return r.Refusal == "" })
	neededSigner := p.Why == duty.WhyNotSigned || (lacks == NoPayload && hasSignedBlock(f.View, p))
	switch {
	case signed, lacks == NoBlock && len(f.SignaturesOf(p.Slot)) > 0:
		explained.Why = wire.MissReasonLate
	case len(requests) > 0:
		explained.Why = wire.MissReasonRefused
		explained.Refusal = requests[0].Refusal
	case neededSigner && knowsRequestsAt(f, p.At):
		explained.Why = wire.MissReasonNotAsked
	}
	return explained
}

func hasSignedBlock(view *fsm.View, p watcher.Proposal) bool {
	key, _ := validator.ParsePublicKey(p.Pubkey)
	last := view.SigningHistory(key[:]).GetBlock()
	return last.GetSlot() >= p.Slot && len(last.GetSigningRoot()) > 0
}

func requestsFor(f *Facts, p watcher.Proposal, lacks ProposalFailure) (requests []signer.ProposalRequest) {
	for _, m := range f.Cluster.Members {
		for _, r := range f.Reports[m.ID].Proposals.Requests {
			if r.Slot == p.Slot && r.Key == p.Pubkey && r.Payload == (lacks == NoPayload) {
				requests = append(requests, r)
			}
		}
	}
	return requests
}

// knowsRequestsAt reports whether a signing request made at that time would be in the members'
// logs. It would be missing if a member has restarted since, or if the request was refused before
// its body was read.
func knowsRequestsAt(f *Facts, at time.Time) bool {
	for _, m := range f.Cluster.Members {
		r := f.Reports[m.ID]
		complete := !r.Proposals.Since.IsZero() && r.Proposals.Since.Before(at)
		refusedUnread := slices.ContainsFunc(r.Refusals, func(refused wire.SigningRefusals) bool {
			reason := signerreason.Code(refused.Reason)
			unread := reason == signerreason.Unauthenticated || reason == signerreason.ExpiredToken
			return unread && refused.Last.After(at)
		})
		if r.Unreachable || refusedUnread || (r.Signer && !complete) {
			return false
		}
	}
	return true
}
