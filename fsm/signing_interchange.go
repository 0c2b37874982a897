package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file exchanges signing histories with signers outside the cluster (EIP-3076).

// importHistory merges slashing protection data from other validator clients into the keys' signing
// histories. The data may be incomplete, so each history is marked as unknown. For such a history,
// the signer sets a low watermark that covers everything the key could have signed so far. That
// would make a running validator miss duties, so the import is refused if pods use one of the keys
// through the remote signer.
func (w signingTxn) importHistory(c *fsmpb.ImportHistory) Result {
	for _, h := range c.GetHistories() {
		if refusal := w.checkImportedHistory(h); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	var changed [][]byte
	for _, h := range c.GetHistories() {
		old := w.signingHistory(h.GetPubkey())
		next := mergeHistory(old, h)
		next.Unknown = true
		if proto.Equal(old, next) {
			continue
		}
		w.noteOutsideSigner(next)
		next.Pubkey = w.key(h.GetPubkey()).GetPubkey()
		mustInsert(w.txn, tableSigningHistory, next)
		changed = append(changed, h.GetPubkey())
	}
	if len(changed) > 0 {
		w.recordKeys(auditaction.KeyHistory, "", changed, "")
	}
	return Result{}
}

func (w signingTxn) checkImportedHistory(h *fsmpb.SigningHistory) *Refusal {
	k := w.key(h.GetPubkey())
	a := h.GetAttestation()
	b := h.GetBlock()
	switch {
	case k == nil:
		return refuseKeyUnknown(hexName(h.GetPubkey()))
	case k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && w.allocation(k.GetHolder()).GetRemote():
		return refuseKeyHeld(hexName(h.GetPubkey()), k.GetHolder().FullName())
	case k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED:
		return refuseKeyShared(hexName(h.GetPubkey()))
	case b.GetSlot() > maxSlot, a.GetTarget() > maxSlot, a.GetSource() > a.GetTarget(), !isRoot(b.GetSigningRoot()),
		!isRoot(a.GetSigningRoot()), h.GetAssumedSource() > 0:
		return refuseImportedHistoryInvalid(hexName(h.GetPubkey()))
	}
	return nil
}

// isRoot reports whether b is a valid signing root. An empty root is valid, and means that the root
// is unknown.
func isRoot(b []byte) bool { return len(b) == 0 || len(b) == rootLength }

// HistoryForOthers returns a key's slashing protection history for a signer outside the cluster. If
// the stored history may be incomplete, the result covers everything that the key could have signed
// up to the current slot.
//
// A retired key may be signing elsewhere, so its history counts as incomplete. Exporting a key also
// retires it, but that export must still get the exact history. A retirement is therefore ignored
// if the export with the ID exportID caused it.
func (v *View) HistoryForOthers(k *fsmpb.Key, exportID string, now ChainTime) *fsmpb.SigningHistory {
	h := v.SigningHistory(k.GetPubkey())
	if h == nil {
		h = &fsmpb.SigningHistory{Pubkey: k.GetPubkey(), Unknown: !neverSigned(v.Meta(), k)}
	}
	leftWithThisExport := k.GetRetiredReason() == RetiredExported && k.GetRetiredDetail() == exportID
	if !h.GetUnknown() && (k.GetRetiredReason() == "" || leftWithThisExport) {
		return withoutAssumption(h)
	}
	last := max(now.Slot+unknownMarginSlots, v.RestoreWatermark(now))
	return endUnknownHistory(withoutAssumption(h), last/now.SlotsPerEpoch, now.SlotsPerEpoch)
}
