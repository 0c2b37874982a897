package signer

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// explainLate changes the reason of a refusal from fsm.Slashable to [LateRequest] if the request is
// for a past duty, and was refused only because the key has already signed for a later duty. That
// happens when requests wait during an outage, and arrive out of order. The request stays refused,
// because the history does not say what else was signed for that duty.
func (s *Signer) explainLate(ctx context.Context, pubkey validator.PublicKey, m *message.Message, err error) error {
	refusal := finalRefusal(err)
	if refusal == nil || refusal.Code != fsm.Slashable || !s.isPast(m) {
		return err
	}
	late := precedes(m, s.node.View().SigningHistory(pubkey[:]))
	// The leader's refusal can arrive before this node has applied the later signature.
	if !late && s.Update(ctx) == nil {
		late = precedes(m, s.node.View().SigningHistory(pubkey[:]))
	}
	if !late {
		return err
	}
	return refusedError(&fsm.Refusal{Code: LateRequest, Detail: fmt.Sprintf(
		"the request for slot %d arrived after a request for a later slot: "+
			"%s", slotOf(m), refusalError{refusal}.Error())})
}

func (s *Signer) isPast(m *message.Message) bool {
	present := s.chain.slot(s.clock.Now())
	if m.Attestation != nil {
		return m.Attestation.Target < present/uint64(s.chain.SlotsPerEpoch) //nolint:gosec // positive
	}
	return slotOf(m) < present
}

// precedes reports whether a correct validator client could have created m before the last message
// in the key's signing history.
func precedes(m *message.Message, h *fsmpb.SigningHistory) bool {
	a := m.Attestation
	if a == nil {
		return slotOf(m) < h.GetBlock().GetSlot()
	}
	last := h.GetAttestation()
	return a.Source <= a.Target && a.Source <= last.GetSource() && a.Target < last.GetTarget()
}
