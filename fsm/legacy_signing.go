package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// This file decides signatures before the rule [watermarksFollowProofs].

// decideUnknown refuses a message for a key whose signing history is unknown. If the message is an
// attestation, it also returns a history with a low watermark at the end of the current epoch, so
// that the key can sign after that epoch.
//
// The current slot is the request's slot or the leader's slot, whichever is later, plus a margin.
// If those two slots differ by more than an epoch, one clock is wrong, and nothing is stored.
func decideUnknown(
	h *fsmpb.SigningHistory, r *fsmpb.SigningRequest, present, slotsPerEpoch uint64,
) (*fsmpb.SigningHistory, *Refusal) {
	slot := r.GetAttestationSlot()
	switch {
	case r.GetAttestation() == nil:
		return nil, refuseSigningHistoryUnknown(h.GetPubkey())
	case max(slot, present)-min(slot, present) > slotsPerEpoch:
		return nil, refuseSigningClocksDiffer(slot, present)
	}
	epoch := (max(slot, present) + unknownMarginSlots) / slotsPerEpoch
	return endUnknownHistory(h, epoch, slotsPerEpoch), refuseSigningHistoryRaised(h.GetPubkey(), epoch)
}
