package fsm

import (
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An adopted key is a validator that the operator may have meant when she ordered keys. It may also
// belong to another team that shares the mnemonic, so it is not due, and nothing can be counted on.
// Until she has decided, deposits are planned as ever, but none is signed. Her decision drops those
// that have become needless.
//
// Only payments wait. A pod that would need such a deposit starts with the keys that it can have
// (key_foresee.go).

// AdoptionHold says why adopted keys keep a pool's deposits from being signed.
type AdoptionHold int

const (
	// NoAdoptionHold means that they do not.
	NoAdoptionHold AdoptionHold = iota
	// AdoptedUnconfirmed means that an adopted key is neither confirmed nor retired. That holds the
	// deposits of every pool.
	AdoptedUnconfirmed
	// AdoptedInDefault means that the default pool has an adopted key that no pod has had. The key
	// may be meant for a named pool, so it holds the deposits of those.
	AdoptedInDefault
)

// indexHoldsDeposits has the keys of [holdsDeposits], unconfirmed ones first.
const indexHoldsDeposits = "holds_deposits"

func isUnusedStake(k *fsmpb.Key) bool {
	return IsQuarantinedWithoutPod(k) || k.GetState() == fsmpb.KeyState_KEY_STATE_FREE
}

func isUnconfirmed(k *fsmpb.Key) bool { return IsQuarantinedSinceImport(k) && k.GetProof() == nil }

func holdsDeposits(k *fsmpb.Key) bool {
	return k.GetNewlyAdopted() && (isUnconfirmed(k) || PoolID(k) == 0)
}

func holdsDepositsKey(k *fsmpb.Key) []byte {
	if isUnconfirmed(k) {
		return append([]byte{0}, ordinalKey(k)...)
	}
	return append([]byte{1}, ordinalKey(k)...)
}

// AdoptionHold returns whether adopted keys keep a pool's deposits from being signed.
func (v *View) AdoptionHold(pool uint32) AdoptionHold {
	switch k := lowestRow(v.txn, tableKeys, indexHoldsDeposits); {
	case k != nil && isUnconfirmed(k):
		return AdoptedUnconfirmed
	case k != nil && pool != 0:
		return AdoptedInDefault
	}
	return NoAdoptionHold
}

// needsHeldDeposit reports whether a pod can get the wanted keys only by a deposit that adopted keys
// hold back. It is false while a restore holds payments, so that the order stays on the list that
// the operator reviews before she resumes them.
func (v *View) needsHeldDeposit(c keyRequest, wanted uint32) bool {
	if v.AdoptionHold(c.pool) == NoAdoptionHold || v.cannotPay(c) || v.PaymentsHeld() {
		return false
	}
	p := c.GetPod()
	if r := filterByUID(p.GetUid(), v.Request(p.GetNamespace(), p.GetName())); r.GetKeys() >= wanted {
		return (isUnfilled(r) && !v.IsCovered(r)) || v.reservesUnsigned(r)
	}
	_, _, isEnough := v.findKeys(p, c.pool, int(wanted))
	return !isEnough
}

// adoptedKeysToCome counts the undecided adopted keys that a request may still get, if it has
// reserved an adopted key. The operator may be confirming or moving them in parts, and a pod that
// started now would leave the rest without a validator. It leaves out those of [awaitedKeys].
func (v *View) adoptedKeysToCome(r *fsmpb.Request) int {
	isAdopted := func(pubkey []byte) bool { return v.Key(pubkey).GetAdopted() != nil }
	if v.AdoptionHold(r.GetPool()) == NoAdoptionHold || !slices.ContainsFunc(r.GetReserved(), isAdopted) {
		return 0
	}
	isNotAwaited := func(k *fsmpb.Key) bool {
		return !awaitsOperator(k) || !slices.Contains(poolsAwaitedBy(r.GetPool()), PoolID(k)) ||
			(!isAwaitedImport(k) && k.GetFence() > v.Meta().GetRestore().GetConfirmedFence())
	}
	toCome, enough := 0, int(r.GetWant())
	for k := range v.UnplacedKeys() {
		if toCome >= enough {
			break
		}
		if isNotAwaited(k) {
			toCome++
		}
	}
	for k := range rows(v.txn, tableKeys, indexHoldsDeposits) {
		if toCome >= enough {
			break
		}
		mayBeMoved := PoolID(k) == 0 && r.GetPool() != 0
		if isNotAwaited(k) && (mayBeMoved || (isUnconfirmed(k) && PoolID(k) == r.GetPool())) {
			toCome++
		}
	}
	return toCome
}
