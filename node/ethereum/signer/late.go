package signer

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// This file changes the reason of a refusal from fsm.Slashable to [LateRequest] if the request is
// for a past duty, and was refused only because the key has already signed for a later duty. That
// happens when requests wait during an outage, and arrive out of order. The request stays refused,
// because the history does not say what else was signed for that duty.
//
// The leader explains its own refusals, because only it is sure to have the later signature. A node
// that has just restarted can need longer to apply it than the request may wait.

// explainLate returns the decisions of a command that this node has just applied as the leader.
func (l *leaderClient) explainLate(c *fsmpb.DecideSignatures, decided fsm.SignatureDecisions) fsm.SignatureDecisions {
	view := l.node.View()
	explained := slices.Clone(decided)
	i := 0
	for _, r := range c.GetRequests() {
		for _, s := range r.GetSigners() {
			for _, pubkey := range s.GetPubkeys() {
				if i < len(decided) && l.chain.mayBeLate(r, decided[i], c.GetPresentSlot()) &&
					precedes(r, view.SigningHistory(pubkey)) {
					explained[i] = refuseLate(r, decided[i])
				}
				i++
			}
		}
	}
	return explained
}

// explainLate explains a refusal that the leader has not explained: one that this node has found in
// its own state, or one from a leader of 0.12.0.
func (s *Signer) explainLate(ctx context.Context, pubkey validator.PublicKey, m *message.Message, err error) error {
	refusal := finalRefusal(err)
	if refusal == nil {
		return err
	}
	r := requestOf(m)
	if !s.chain.mayBeLate(r, refusal, s.chain.slot(s.clock.Now())) {
		return err
	}
	isLate := func() bool { return precedes(r, s.node.View().SigningHistory(pubkey[:])) }
	if isLate() || (s.Update(ctx) == nil && isLate()) {
		return refusedError(refuseLate(r, refusal))
	}
	return err
}

// mayBeLate reports whether a request is for a past duty, and was refused as slashable.
func (c Chain) mayBeLate(r *fsmpb.SigningRequest, refusal *fsm.Refusal, presentSlot uint64) bool {
	if refusal == nil || refusal.Code != fsm.Slashable {
		return false
	}
	if a := r.GetAttestation(); a != nil {
		return a.GetTarget() < presentSlot/uint64(c.SlotsPerEpoch) //nolint:gosec // positive
	}
	return r.GetBlock().GetSlot() < presentSlot
}

// precedes reports whether a correct validator client could have created r before the last message
// in the key's signing history.
func precedes(r *fsmpb.SigningRequest, h *fsmpb.SigningHistory) bool {
	a := r.GetAttestation()
	if a == nil {
		return r.GetBlock().GetSlot() < h.GetBlock().GetSlot()
	}
	last := h.GetAttestation()
	return a.GetSource() <= a.GetTarget() && a.GetSource() <= last.GetSource() && a.GetTarget() < last.GetTarget()
}

func refuseLate(r *fsmpb.SigningRequest, slashable *fsm.Refusal) *fsm.Refusal {
	return &fsm.Refusal{Code: LateRequest, Detail: fmt.Sprintf(
		"the request for slot %d arrived after a request for a later slot: %s",
		max(r.GetAttestationSlot(), r.GetBlock().GetSlot()), refusalError{slashable}.Error())}
}
