package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// RepeatedRefusal keeps a pod that repeats a refused signing request from filling the Raft log. If
// the pod has been refused with the same code before, proposing a DecideSignatures command would
// change nothing. RepeatedRefusal then returns the refusal that the command would give, so that the
// caller can answer directly. Otherwise it returns nil.
//
// For a slashable message the result is nil, because [View.ForeseeSignature] handles those. An
// outdated view can give an outdated refusal.
func (v *View) RepeatedRefusal(
	p *fsmpb.Pod, pubkey []byte, r *fsmpb.SigningRequest, present, slotsPerEpoch uint64,
) *Refusal {
	refusal := v.refuseWithoutConflict(p, pubkey, r, present, slotsPerEpoch)
	if refusal == nil {
		return nil
	}
	row := &fsmpb.SigningRefusal{PodUid: truncate(p.GetUid()), Code: string(refusal.Code)}
	if rowByID(v.txn, tableSigningRefusals, signingRefusalKey(row)) == nil {
		return nil
	}
	return refusal
}

// refuseWithoutConflict refuses a signing request for reasons other than slashing protection: a
// malformed request, the gate, or clocks that disagree. It checks them in the same order as
// [signingTxn.decideForPod].
func (v *View) refuseWithoutConflict(
	p *fsmpb.Pod, pubkey []byte, r *fsmpb.SigningRequest, present, slotsPerEpoch uint64,
) *Refusal {
	if refusal := checkSigningRequest(r, slotsPerEpoch); refusal != nil {
		return refusal
	}
	w := &entryTxn{txn: v.txn}
	if refusal := v.RefuseUse(pubkey, Use{Purpose: ForDuty, Pod: p}); refusal != nil {
		return refusal
	}
	h := w.signing().signingHistory(pubkey)
	next, refusal := decideMessage(h, r)
	slot := max(r.GetAttestationSlot(), r.GetBlock().GetSlot())
	switch {
	case next == nil && refusal == nil:
	case h.GetUnknown() && max(slot, present)-min(slot, present) > slotsPerEpoch:
		return refuseSigningClocksDiffer(slot, present)
	case !h.GetUnknown() && refusal != nil && refusal.Code != Slashable:
		return refusal
	}
	return nil
}
