package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// SigningHistory returns what the key signed last, nil if it was never with the remote signer.
func (v *View) SigningHistory(pubkey []byte) *fsmpb.SigningHistory {
	return first[*fsmpb.SigningHistory](v.txn, tableSigningHistory, pubkey)
}

// HistoryForOthers returns what the key can have signed until the present slot, for a signer outside
// the cluster. A retired key may sign elsewhere, unless the caller names the export that has just taken it.
func (v *View) HistoryForOthers(k *fsmpb.Key, exportID string, present, slotsPerEpoch uint64) *fsmpb.SigningHistory {
	h := v.SigningHistory(k.GetPubkey())
	if h == nil {
		h = &fsmpb.SigningHistory{Pubkey: k.GetPubkey(), Unknown: !neverSigned(v.Meta(), k)}
	}
	if !h.GetUnknown() && (k.GetRetiredReason() == "" || k.GetRetiredReason() == RetiredExported && k.GetRetiredDetail() == exportID) {
		return h
	}
	return endUnknownHistory(h, (present+unknownMarginSlots)/slotsPerEpoch, slotsPerEpoch)
}

// RefuseSigner says why the pod cannot use the key through the remote signer, nil if it can. The
// answer can be outdated on any node; for blocks and attestations only a DecideSignatures counts.
func (v *View) RefuseSigner(p *fsmpb.Pod, pubkey []byte) *Refusal {
	return refuseSigner(v.Allocation(p.GetNamespace(), p.GetName()), p, v.Key(pubkey), pubkey)
}

// ForeseeSignature returns the decision about a block or attestation if no later state can change
// it: a repeat is allowed, and a slashable message stays refused because histories only grow.
// Otherwise final is false, and the leader has to propose a DecideSignatures. So it is for the
// first refusal of a pod and reason, which has to be recorded.
func (v *View) ForeseeSignature(p *fsmpb.Pod, pubkey []byte, r *fsmpb.SigningRequest) (no *Refusal, final bool) {
	h := v.SigningHistory(pubkey)
	if holds := v.RefuseSigner(p, pubkey) == nil; h == nil || !holds {
		return nil, false
	}
	next, no := decideMessage(h, r)
	if no == nil {
		return nil, next == nil
	}
	if h.GetUnknown() || no.Code != Slashable {
		return no, false
	}
	if v.Meta().GetFeatureLevel() >= 5 {
		no = explainWatermark(h, r, no)
	}
	recorded := signingRefusalKey(&fsmpb.SigningRefusal{PodUid: truncate(p.GetUid()), Code: string(no.Code)})
	return no, first[*fsmpb.SigningRefusal](v.txn, tableSigningRefusals, recorded) != nil
}

// RemotePods returns the pods with this UID that have an allocation with the remote signer.
func (v *View) RemotePods(uid string) (pods []*fsmpb.Pod) {
	for a := range rows[*fsmpb.Allocation](v.txn, tableAllocations, indexUID, []byte(uid+"\x00")...) {
		pods = append(pods, a.GetPod())
	}
	return pods
}

// RefuseSlot refuses a message for an epoch beyond the next one, which is never proposed: the key
// could sign nothing until then.
func RefuseSlot(slot, present uint64) *Refusal {
	return refuseSigningClocksDiffer(slot, present)
}
