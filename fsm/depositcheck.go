package fsm

import (
	"iter"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// indexDepositCheck has the imported keys whose deposit was not found, by the state of the search.
const indexDepositCheck = "deposit_check"

func lacksDeposit(k *fsmpb.Key) bool {
	return k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
}

func depositCheckKey(k *fsmpb.Key) []byte {
	return append([]byte{byte(k.GetDepositCheck())}, orderKey(k.GetOrdinal())...) //nolint:gosec // there are few states
}

// KeysWithDepositCheck iterates over imported keys whose deposit was not found, oldest first.
func (v *View) KeysWithDepositCheck(check fsmpb.DepositCheck) iter.Seq[*fsmpb.Key] {
	return rows[*fsmpb.Key](v.txn, tableKeys, indexDepositCheck, byte(check)) //nolint:gosec // there are few states
}

// WaitsForDeposit reports whether an imported key stays in quarantine until its deposit is found.
// Its owner may deposit later and run it where it was created.
func WaitsForDeposit(k *fsmpb.Key) bool {
	return lacksDeposit(k) && k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED
}

// firstDepositCheck is the state of a key that is imported now. Only members with deposit settings
// read the chain.
func (w *entryTxn) firstDepositCheck() fsmpb.DepositCheck {
	for m := range lowerBound[*fsmpb.Member](w.txn, tableMembers, nil) {
		if m.GetTerms() != "" && w.meta.GetFeatureLevel() >= 4 {
			return fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
		}
	}
	return fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
}

// observeImports records the search for deposits of imported keys. A deposit that was found stays
// found. Its value is nil.
func (w *entryTxn) observeImports(c *fsmpb.ObserveImports) Result {
	for _, pubkey := range c.GetDeposited() {
		if k := w.key(pubkey); lacksDeposit(k) {
			w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED, "key.deposit-found")
		}
	}
	for _, pubkey := range c.GetMissing() {
		if k := w.key(pubkey); k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING {
			w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING, "key.deposit-missing")
		}
	}
	w.endQuarantinesWithoutPod()
	return Result{}
}

// waiveDeposit ends the wait for an imported key's deposit. Repeating it is safe. Its value is nil.
func (w *entryTxn) waiveDeposit(c *fsmpb.WaiveDeposit) Result {
	k := w.key(c.GetPubkey())
	if !WaitsForDeposit(k) {
		return Result{}
	}
	if k.GetFence() != c.GetFence() {
		return Result{Refusal: refuseKeyFenceOutdated(c.GetFence(), hexName(c.GetPubkey()), k.GetFence())}
	}
	w.setDepositCheck(k, fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED, "key.waive-deposit")
	w.endQuarantinesWithoutPod()
	return Result{}
}

func (w *entryTxn) setDepositCheck(old *fsmpb.Key, check fsmpb.DepositCheck, action string) {
	k := copyKey(old)
	k.DepositCheck = check
	w.putKey(k)
	w.record(action, hexName(k.GetPubkey()), "")
}
