package fsm

import (
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// exportKeys retires keys before their secrets leave the cluster, so that the exported copy is the
// only one in use. Every disclosure is recorded, even a repeated one.
func (w keyTxn) exportKeys(c *fsmpb.ExportKeys) Result {
	if id := c.GetExportId(); id == "" || len(id) > maxName {
		return Result{Refusal: refuseExportIDInvalid(maxName)}
	}
	for _, pubkey := range c.GetPubkeys() {
		if refusal := w.gate().refuse(pubkey, Use{Purpose: ForExport, Export: c}); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	retired := newRetirement()
	for _, pubkey := range c.GetPubkeys() {
		w.pq().markExported(pubkey, c)
		w.retireExported(retired, w.key(pubkey), c.GetExportId())
		w.recordExport(w.key(pubkey), c.GetExportId())
	}
	w.detachRetiredKeys(retired)
	w.assignKeys()
	return Result{}
}

// retireExported retires a key that is being exported, and stores the export's ID with the key. The
// ID makes a retry recognizable: the same export can be repeated freely, whereas a different one
// needs the operator's confirmation.
func (w keyTxn) retireExported(g *retirement, k *fsmpb.Key, id string) {
	if k.GetRetiredReason() != RetiredExported {
		w.retire(g, k, RetiredExported, id)
		return
	}
	k = copyKey(k)
	k.RetiredDetail = id
	w.putKey(k)
	// Mark the signing history as unknown, because a validator may have signed with the copy from
	// the earlier export.
	w.markHistoryUnknown(k.GetPubkey())
}

func isExported(k *fsmpb.Key) bool { return k.GetRetiredReason() == RetiredExported }

func repeatsExport(k *fsmpb.Key, c *fsmpb.ExportKeys) bool {
	return isExported(k) && k.GetRetiredDetail() == c.GetExportId()
}

// CanReturn reports whether a retired key can be put back into use by importing it. That is allowed
// if the key was exported, if it was retired because of a third-party deposit, or if an operator
// retired it after it was paid for or came from outside. The validator of such a key may still be
// active, and needs no deposit from this cluster.
func (v *View) CanReturn(k *fsmpb.Key) bool {
	return (&entryTxn{txn: v.txn, meta: v.Meta()}).keys().canReimport(k)
}

func (w keyTxn) canReimport(k *fsmpb.Key) bool {
	switch k.GetRetiredReason() {
	case RetiredExported, RetiredForeign:
		return true
	case RetiredOperator:
		// A restore can make the cluster forget an export. An operator then retires the key, which
		// must still be able to return.
		paid := w.follows(paidKeysReturn) && !isOpenDeposit(w.deposit(k.GetPubkey()))
		return paid || IsFromOutside(k)
	}
	return false
}

// reimportRetiredKey brings a retired key back when it is imported, and reports whether it did. The
// key is quarantined like a newly imported one.
func (w keyTxn) reimportRetiredKey(
	old *fsmpb.Key, sealed []byte, pool uint32, check fsmpb.DepositCheck, action auditaction.Action,
) bool {
	d := w.deposit(old.GetPubkey())
	countingPools := w.pools().poolsThatCount(old)
	if w.follows(paidKeysReturn) && isExported(old) && isPlanned(d) {
		// Only a paid key can be exported. So this deposit only looks lost, because a restore
		// erased the record of its replacement transaction.
		w.skipNoncesOf(d)
		w.deleteDeposit(d)
		d = nil
	}
	depositIsOpen := d != nil && isOpenDeposit(d)
	if !w.follows(retiredKeysReturn) || !w.canReimport(old) || depositIsOpen {
		// Keep the key retired. In particular, bringing back a key whose deposit is not final could
		// get that deposit signed again.
		return false
	}
	k := copyKey(old)
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.Returned = true
	k.RetiredReason = ""
	k.RetiredDetail = ""
	k.Fence = w.nextFence()
	k.ProofFence = 0
	k.FreeAtMs = 0
	w.pools().enterPool(k, pool, countingPools)
	if d == nil && k.GetAdopted() == nil {
		k.DepositCheck = check
		k.Imported = true
		k.Index = 0
		k.Sealed = sealed
		w.endErasure(k.GetPubkey())
	}
	w.putKey(k)
	w.restores().endCarriedPause(k.GetPubkey())
	w.markHistoryUnknown(k.GetPubkey())
	w.record(action, hexName(k.GetPubkey()), "was retired: "+old.GetRetiredReason())
	if PoolID(old) != PoolID(k) && w.follows(recordsListKeys) {
		w.recordMove(old, PoolID(k))
	}
	return true
}

// markHistoryUnknown notes that another party may have signed with the key.
func (w keyTxn) markHistoryUnknown(pubkey []byte) {
	h := copyHistory(w.signing().signingHistory(pubkey))
	h.Unknown = true
	w.signing().noteOutsideSigner(h)
	mustInsert(w.txn, tableSigningHistory, h)
}
