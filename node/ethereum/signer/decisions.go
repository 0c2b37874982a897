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

// This file makes the signer wait for slashing protection. The state machine decides
// (fsm/signing.go), and [Signer.checkSlashingProtection] gets that decision before a signature is
// made. These invariants hold:
//
//   - A new block or attestation is allowed only after the leader has committed it to the key's
//     history. Without that answer, nothing new is signed.
//   - This node's own state, which may be stale, allows only a repeat of the key's last block or
//     attestation. A repeat cannot be slashed.
//   - Blocks and attestations have separate queues, and each credential has a limited number of
//     places in them.

// These constants keep one caller from filling the queues of signing requests that wait for the
// leader's approval. They limit the queued attestations (votes) and blocks for each credential that
// callers authenticate with. Further requests wait outside the queue, so other callers can overtake
// them. For comparison, a pod with 20,000 keys has 625 attestations in a slot.
const (
	votesPerCredential  = 1024
	blocksPerCredential = 64
)

// decisionQueue queues signing requests for the leader's approval. It limits how many requests each
// caller's credential may have in the queue.
type decisionQueue struct {
	*decisionBatcher

	slots *ratelimit.Slots
}

// checkSlashingProtection enforces slashing protection. For a block or an attestation, it returns
// nil only once the committed state allows the signature. Other messages cannot be slashed and
// always pass.
//
// A request goes into the Raft log only if it changes the key's signing history, or if its refusal
// needs an audit record. For each pod, only the first refusal with a given code needs one.
func (s *Signer) checkSlashingProtection(
	ctx context.Context,
	by Requester,
	pubkey validator.PublicKey,
	m *message.Message,
) error {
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
	repeatedRefusal := func(view *fsm.View) *fsm.Refusal {
		length := uint64(s.chain.SlotsPerEpoch) //nolint:gosec // positive
		return view.RepeatedRefusal(by.Pod, pubkey[:], request, s.chain.slot(s.clock.Now()), length)
	}
	if err := s.refuseIfCurrent(ctx, repeatedRefusal); err != nil {
		return err
	}
	queue := s.votes
	if m.Block != nil {
		queue = s.blocks
	}
	leave, err := queue.slots.Enter(ctx, by.Credential)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, refusalError{&fsm.Refusal{
			Code:   TooManyDecisions,
			Detail: "too many requests with this credential are waiting for the leader: send fewer at a time",
		}})
	}
	defer leave()
	return s.retry(ctx, func(ctx context.Context) error {
		return queue.decide(ctx, by.Pod, pubkey, request)
	})
}

// decideVotes asks the leader about a batch of attestations, and records its size.
func (s *Signer) decideVotes(
	ctx context.Context,
	c *fsmpb.DecideSignatures,
) (fsm.SignatureDecisions, error) {
	list, err := s.leader.decide(ctx, c)
	if err == nil {
		s.metrics.batchSize.Observe(float64(len(list)))
	}
	return list, err
}

// requestOf returns the request that the state machine must decide about, or nil for a message that
// cannot be slashed.
func requestOf(m *message.Message) *fsmpb.SigningRequest {
	switch {
	case m.Block != nil:
		return &fsmpb.SigningRequest{
			Block: &fsmpb.SignedBlock{Slot: m.Block.Slot, SigningRoot: m.Root[:]},
		}
	case m.Attestation != nil:
		a := m.Attestation
		return &fsmpb.SigningRequest{
			AttestationSlot: a.Slot,
			Attestation: &fsmpb.SignedAttestation{
				Source:      a.Source,
				Target:      a.Target,
				SigningRoot: m.Root[:],
			},
		}
	}
	return nil
}
