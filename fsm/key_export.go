package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// exportKeys retires keys before their secrets leave the cluster, so that the exported copy is the only one in use. Every
// disclosure is recorded, even a repeated one.
func (w *entryTxn) exportKeys(c *fsmpb.ExportKeys) Result {
	if id := c.GetExportId(); id == "" || len(id) > maxName {
		return Result{Refusal: refuseExportIDInvalid(maxName)}
	}
	for _, pubkey := range c.GetPubkeys() {
		if refusal := w.checkExport(c, pubkey); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	g := newRetirement()
	for _, pubkey := range c.GetPubkeys() {
		w.retireExported(g, w.key(pubkey), c.GetExportId())
		w.record("key.export", hexName(pubkey), c.GetExportId())
	}
	w.dropRetired(g)
	w.assignKeys()
	return Result{}
}

// retireExported retires a key that is being exported, and stores the export's ID with the key. The ID makes a retry
// recognizable: the same export can be repeated freely, whereas a different one needs the operator's confirmation.
func (w *entryTxn) retireExported(g *retirement, k *fsmpb.Key, id string) {
	if k.GetRetiredReason() != RetiredExported {
		w.retire(g, k, RetiredExported, id)
		return
	}
	k = copyKey(k)
	k.RetiredDetail = id
	w.putKey(k)
	// Mark the signing history as unknown, because a validator may have signed with the copy from the earlier export.
	w.markHistoryUnknown(k.GetPubkey())
}

// checkExport refuses to export a key that has no deposit, whose pool bans keystores, or that is in use or in quarantine.
func (w *entryTxn) checkExport(c *fsmpb.ExportKeys, pubkey []byte) *Refusal {
	k := w.key(pubkey)
	if refusal := refuseKeystoresOf(poolByID(w.txn, PoolID(k))); refusal != nil {
		return refusal
	}
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_UNSPECIFIED:
		return refuseKeyUnknown(hexName(pubkey))
	case fsmpb.KeyState_KEY_STATE_GENERATED, fsmpb.KeyState_KEY_STATE_DEPOSITING:
		return refuseKeyNotDeposited(hexName(pubkey))
	case fsmpb.KeyState_KEY_STATE_OFFERED:
		return refuseKeyOffered(hexName(pubkey))
	case fsmpb.KeyState_KEY_STATE_SHARED:
		if !c.GetForce() {
			return w.refuseInUse(k)
		}
	case fsmpb.KeyState_KEY_STATE_RETIRED:
		return checkRepeatedExport(c, k)
	case fsmpb.KeyState_KEY_STATE_HELD:
		if !w.allocation(k.GetHolder()).GetRemote() {
			return w.refuseInUse(k)
		}
		if !c.GetForce() {
			return refuseKeyWithSigner(hexName(pubkey), podName(k.GetHolder()))
		}
	case fsmpb.KeyState_KEY_STATE_RESTING:
		// A quarantined key can be exported once it has a proof of termination and the waiting period is over, even if its
		// deposit has not been found. From SafeguardLevel on, any check on the beacon chain must also have passed, because
		// the key may still be signing elsewhere.
		mayRunElsewhere := w.atLevel(SafeguardLevel) && WaitsForChain(k)
		if k.GetProof() == nil || mayRunElsewhere || k.GetFreeAtMs() > w.meta.GetClusterTimeMs() {
			return w.refuseInUse(k)
		}
	case fsmpb.KeyState_KEY_STATE_FREE:
	}
	return nil
}

// checkRepeatedExport decides whether an already retired key may be exported. A key that was retired for any reason other
// than an export is refused: it skipped the quarantine, so its last holder may still sign. For a key that was exported
// before, the caller must repeat that export's ID, or confirm that the earlier copy is destroyed.
func checkRepeatedExport(c *fsmpb.ExportKeys, k *fsmpb.Key) *Refusal {
	switch {
	case k.GetRetiredReason() != RetiredExported:
		return refuseKeyRetired(hexName(k.GetPubkey()), k.GetRetiredReason())
	case k.GetRetiredDetail() != c.GetExportId() && !c.GetAgain():
		return refuseKeyExported(hexName(k.GetPubkey()), k.GetRetiredDetail())
	}
	return nil
}

// keepExports makes sure that a restore does not bring exported keys back into use. It retires every key that the discarded
// state (old) lists as exported.
func (w *entryTxn) keepExports(old *entryTxn) {
	g := newRetirement()
	for was := range lowerBound[*fsmpb.Key](old.txn, tableKeys, nil) {
		if was.GetRetiredReason() != RetiredExported {
			continue
		}
		if k := w.key(was.GetPubkey()); k != nil {
			w.retireExported(g, k, was.GetRetiredDetail())
		}
	}
	w.dropRetired(g)
}

// CanReturn reports whether a retired key can be put back into use by importing it. That is allowed if the key was exported,
// if it was retired because of a third-party deposit, or if it came from outside the cluster and an operator retired it. The
// validator of such a key may still be active, and needs no deposit from this cluster.
func CanReturn(k *fsmpb.Key) bool {
	reason := k.GetRetiredReason()
	return reason == RetiredExported || reason == RetiredForeign || reason == RetiredOperator && IsFromOutside(k)
}

// returnKey brings a retired key back when it is imported, and reports whether it did. The key is quarantined like a newly
// imported one.
func (w *entryTxn) returnKey(old *fsmpb.Key, sealed []byte, pool uint32) bool {
	d := w.deposit(old.GetPubkey())
	if !w.atLevel(ExportLevel) || !CanReturn(old) || d != nil && isOpen(d) {
		// Keep the key retired. In particular, bringing back a key whose deposit is not final could get that deposit signed
		// again.
		return false
	}
	k := copyKey(old)
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.Returned = true
	k.RetiredReason = ""
	k.RetiredDetail = ""
	k.Fence = w.nextFence()
	k.ProofFence = 0
	if PoolID(old) != pool {
		w.noteMove(k)
	}
	setPool(k, pool)
	w.addToPoolCount(pool, 1)
	if d == nil && k.GetAdopted() == nil {
		k.DepositCheck = w.firstDepositCheck()
		k.Imported = true
		k.Index = 0
		k.Sealed = sealed
	}
	w.putKey(k)
	w.markHistoryUnknown(k.GetPubkey())
	w.record("key.import", hexName(k.GetPubkey()), "was retired: "+old.GetRetiredReason())
	return true
}

// markHistoryUnknown notes that another party may have signed with the key.
func (w *entryTxn) markHistoryUnknown(pubkey []byte) {
	h := copyHistory(w.signingHistory(pubkey))
	h.Unknown = true
	mustInsert(w.txn, tableSigningHistory, h)
}
