package signer

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// These constants limit how many attestations and blocks one credential may have in the queues for the leader. Further requests
// wait before entering a queue, so other credentials can overtake them. A pod with 20,000 keys has 625 attestations in a slot.
const (
	votesPerCredential  = 1024
	blocksPerCredential = 64
)

// decisions is a queue for the leader's decisions, in which each credential has a limited number of places.
type decisions struct {
	*batches

	places *ratelimit.Slots
}

// permit returns nil once a committed decision allows the block or attestation. Other messages need no decision. A request goes
// into the Raft log in only two cases: it changes the key's signing history, or it must be audited as the pod's first refusal
// with a given code.
func (s *Signer) permit(ctx context.Context, by Requester, pubkey validator.PublicKey, m *message.Message) error {
	request := requestOf(m)
	if request == nil {
		return nil
	}
	if refusal, final := s.node.View().ForeseeSignature(by.Pod, pubkey[:], request); final {
		if refusal == nil {
			return nil
		}
		return refusedError(refusal)
	}
	if err := s.refuseIfCurrent(ctx, func(view *fsm.View) *fsm.Refusal {
		length := uint64(s.chain.SlotsPerEpoch) //nolint:gosec // positive
		return view.RepeatedRefusal(by.Pod, pubkey[:], request, s.chain.slot(s.clock.now()), length)
	}); err != nil {
		return err
	}
	queue := s.votes
	if m.Block != nil {
		queue = s.blocks
	}
	leave, err := queue.places.Enter(ctx, by.Credential)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, refusalError{&fsm.Refusal{
			Code: TooManyDecisions, Detail: "too many requests of this credential wait for the leader: send fewer at a time",
		}})
	}
	defer leave()
	return s.retry(ctx, func(ctx context.Context) error { return queue.decide(ctx, by.Pod, pubkey, request) })
}

// requestOf returns the request that the state machine must decide about, or nil for a message that cannot be slashed.
func requestOf(m *message.Message) *fsmpb.SigningRequest {
	switch {
	case m.Block != nil:
		return &fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: m.Block.Slot, SigningRoot: m.Root[:]}}
	case m.Attestation != nil:
		a := m.Attestation
		return &fsmpb.SigningRequest{
			AttestationSlot: a.Slot, Attestation: &fsmpb.SignedAttestation{Source: a.Source, Target: a.Target, SigningRoot: m.Root[:]},
		}
	}
	return nil
}
