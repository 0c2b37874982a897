package fsm

import (
	"bytes"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file has the rules of slashing protection, as pure functions of one key's history.
// signing.go says when they apply. A history keeps only the highest slot and epochs, as in the
// minimal strategy of EIP-3076. That is enough, because these invariants hold:
//
//   - A new block has a higher slot than the history. So no slot gets two blocks.
//   - A new attestation has a higher target than the history. So no target gets two votes.
//   - Its source is not lower than the history's. So it surrounds no earlier attestation, and its
//     higher target keeps it from being surrounded by one.
//   - Only the last block or attestation can be repeated, and only if its signing root is known and
//     equal.
//   - A merge keeps the highest slot and epochs of both histories.
//
// No function changes the history that it is given.

// unknownMarginSlots is the tolerance for clock skew, in slots. A previous signer's clock may be
// this far ahead of the leader's clock.
const unknownMarginSlots = 2

// decideBlock returns the history after the key signs a block, or a refusal. Both are nil if the
// block is a repeat of the last one.
func decideBlock(h *fsmpb.SigningHistory, b *fsmpb.SignedBlock) (*fsmpb.SigningHistory, *Refusal) {
	last := h.GetBlock()
	switch {
	case last != nil && b.GetSlot() == last.GetSlot() &&
		isSameRoot(b.GetSigningRoot(), last.GetSigningRoot()):
		return nil, nil
	case last != nil && b.GetSlot() <= last.GetSlot():
		return nil, refuseBlockSlotUsed(h.GetPubkey(), b.GetSlot(), last.GetSlot())
	}
	next := copyHistory(h)
	next.Block = b
	return next, nil
}

// decideAttestation returns the history after the key signs an attestation, or a refusal. Both are
// nil if the attestation is a repeat of the last one. Sources and targets never decrease, so no
// attestation surrounds another.
func decideAttestation(
	h *fsmpb.SigningHistory,
	a *fsmpb.SignedAttestation,
) (*fsmpb.SigningHistory, *Refusal) {
	last := h.GetAttestation()
	switch {
	case last != nil && a.GetTarget() == last.GetTarget() &&
		isSameRoot(a.GetSigningRoot(), last.GetSigningRoot()):
		return nil, nil
	case a.GetSource() > a.GetTarget():
		return nil, refuseAttestationEpochsInvalid(h.GetPubkey(), a.GetSource(), a.GetTarget())
	case last != nil && a.GetTarget() <= last.GetTarget():
		return nil, refuseAttestationTargetUsed(h.GetPubkey(), a.GetTarget(), last.GetTarget())
	case last != nil && a.GetSource() < last.GetSource():
		return nil, refuseAttestationSourceLow(h.GetPubkey(), a.GetSource(), last.GetSource())
	case a.GetSource() < h.GetAssumedSource():
		return nil, refuseAttestationSourceAssumed(h.GetPubkey(), a.GetSource(), h.GetAssumedSource())
	}
	next := copyHistory(h)
	next.Attestation = a
	next.AssumedSource = 0
	return next, nil
}

// isSameRoot reports whether both roots are known and equal.
func isSameRoot(a, b []byte) bool { return len(a) > 0 && bytes.Equal(a, b) }

// endUnknownHistory returns a copy of h with a low watermark at the end of the given epoch. The
// watermark covers everything that another party could have signed until then, so the copy is no
// longer marked unknown.
func endUnknownHistory(h *fsmpb.SigningHistory, epoch, slotsPerEpoch uint64) *fsmpb.SigningHistory {
	next := mergeHistory(h, &fsmpb.SigningHistory{
		Block: &fsmpb.SignedBlock{Slot: (epoch+1)*slotsPerEpoch - 1},
		// A source precedes its target, so the highest possible source is the previous epoch.
		Attestation: &fsmpb.SignedAttestation{Source: max(epoch, 1) - 1, Target: epoch},
	})
	next.Unknown = false
	return next
}

// mergeHistory combines two signing histories of a key, and keeps the highest slot and epochs. If
// both have the same slot or target with different signing roots, the result has no root, so that
// neither message can be repeated.
func mergeHistory(h, other *fsmpb.SigningHistory) *fsmpb.SigningHistory {
	next := copyHistory(h)
	next.Block = mergeBlocks(h.GetBlock(), other.GetBlock())
	next.Attestation = mergeAttestations(h.GetAttestation(), other.GetAttestation())
	setAssumedSource(next, max(h.GetAssumedSource(), other.GetAssumedSource()))
	return next
}

func mergeBlocks(a, b *fsmpb.SignedBlock) *fsmpb.SignedBlock {
	firstIsLater := a != nil && a.GetSlot() > b.GetSlot()
	switch {
	case b == nil || firstIsLater:
		return a
	case a == nil || b.GetSlot() > a.GetSlot():
		return b
	case isSameRoot(a.GetSigningRoot(), b.GetSigningRoot()):
		return a
	}
	return &fsmpb.SignedBlock{Slot: a.GetSlot()}
}

func mergeAttestations(a, b *fsmpb.SignedAttestation) *fsmpb.SignedAttestation {
	if a == nil {
		return b
	}
	if b == nil {
		return a
	}
	highest := &fsmpb.SignedAttestation{
		Source: max(a.GetSource(), b.GetSource()),
		Target: max(a.GetTarget(), b.GetTarget()),
	}
	switch {
	case a.GetTarget() > b.GetTarget(), isSameRoot(a.GetSigningRoot(), b.GetSigningRoot()):
		highest.SigningRoot = a.GetSigningRoot()
	case b.GetTarget() > a.GetTarget():
		highest.SigningRoot = b.GetSigningRoot()
	}
	return highest
}

// copyHistory returns a shallow copy of h. It leaves out the SourceBound, which is valid only for
// an unchanged history.
func copyHistory(h *fsmpb.SigningHistory) *fsmpb.SigningHistory {
	return &fsmpb.SigningHistory{
		Pubkey:        h.GetPubkey(),
		Unknown:       h.GetUnknown(),
		Block:         h.GetBlock(),
		Attestation:   h.GetAttestation(),
		AssumedSource: h.GetAssumedSource(),
		WasOutside:    h.GetWasOutside(),
		OutsideBound:  h.GetOutsideBound(),
	}
}
