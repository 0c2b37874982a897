package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// At [DefaultsLevel], losses counted only where the cluster paid, a returning key lowered a count
// before it was free, and any request could reserve any free key.

// countsLossesIn is true from [ReturnLevel] on.
func (w keyTxn) countsLossesIn(pool uint32) bool {
	return w.follows(lossesOnlyForbidPurchases) || (w.follows(lostKeysAreNotBought) && !w.view().othersPay(pool))
}

func (v *View) othersPay(pool uint32) bool { return v.PoolByID(pool).GetSettings().GetExternal() }

// legacyLostKeys returns the number of lost keys that are subtracted from a request.
func (v *View) legacyLostKeys(c keyRequest) uint32 {
	l := v.LostKeysOf(c.GetPod(), c.pool)
	if l == nil || v.othersPay(c.pool) || c.GetPoolOnly() {
		return 0
	}
	return c.GetKeys() - v.subtractLosses(l, c.GetKeys(), l.GetCount())
}

// legacyOfferTo chooses the keys for a new request, unless an older one waits.
func (v *View) legacyOfferTo(r *fsmpb.Request) offer {
	want := int(r.GetWant())
	if firstUnfilled(v.txn, r.GetPool()) != nil || countFree(v.txn, r.GetPool(), want) < want {
		return offer{lacks: want}
	}
	keys := appendUpTo(nil, want, v.formerKeys(r.GetPod(), r.GetPool(), false))
	for k := range rows(v.txn, tableKeys, indexFree, poolKey(r.GetPool())...) {
		if len(keys) == want {
			break
		}
		if k.GetFormerHolder() != r.GetPod().FullName() {
			keys = append(keys, k)
		}
	}
	return offer{keys: keys}
}

// preferFormerKey returns a former key of the request's pod, to be used in place of the key k. If
// there is none, or if k is not free, it returns k.
func (w keyTxn) preferFormerKey(r *fsmpb.Request, k *fsmpb.Key) *fsmpb.Key {
	if isUnreservedFree(k) {
		for former := range w.view().formerKeys(r.GetPod(), r.GetPool(), false) {
			return former
		}
	}
	return k
}

func (w keyTxn) legacyTrackKey(old, k *fsmpb.Key) {
	if w.follows(lostKeysAreNotBought) {
		w.followReturn(old, k, needsNoOperator(k))
		noteFormerHolder(old, k)
	}
}

func needsNoOperator(k *fsmpb.Key) bool {
	unconfirmed := IsQuarantinedWithoutPod(k) && k.GetProof() == nil
	depositMissing := k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING
	return k.GetRetiredReason() == "" && !k.GetPaused() && !unconfirmed && !depositMissing
}

func isUnreservedAndNeedsNoOperator(k *fsmpb.Key) bool {
	return k.GetReservedBy() == "" && needsNoOperator(k)
}
