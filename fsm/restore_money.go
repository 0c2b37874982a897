package fsm

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file keeps a restore from costing money: by a rehearsal that sends transactions of its own, by a funding account that
// is no longer stopped, or by paid keys that the restored state never learns of.

// allowReplacements records that an operator has asked for the confirmation of a restore. Repeating it changes nothing.
func (w *entryTxn) allowReplacements(c *fsmpb.AllowReplacements) Result {
	r := w.meta.GetRestore()
	if r == nil || r.GetNumber() != c.GetNumber() {
		return Result{Refusal: refuseRestoreOutdated(c.GetNumber(), r.GetNumber())}
	}
	if r.GetOpen() && !r.GetReplacementsAllowed() {
		w.changeRestore().ReplacementsAllowed = true
		w.record("restore.allow-replacements", w.meta.GetClusterId(), fmt.Sprintf("restore %d", r.GetNumber()))
	}
	return Result{}
}

// settleAccount records the next nonce of a funding account after a restore. It skips the nonces of transactions that were
// sent after the backup was made. If the restore is still unconfirmed, it also restarts the search for existing deposits of
// the seed's keys. The earlier search may have missed those transactions, if they were included after it began.
func (w *entryTxn) settleAccount(c *fsmpb.SettleAccount) Result {
	a := w.account(c.GetChainId(), c.GetAccount())
	switch next := c.GetNextNonce(); {
	case a == nil:
		return Result{Refusal: refuseAccountUnknown(c.GetAccount(), c.GetChainId())}
	case next > maxNonce:
		return Result{Refusal: refuseNonceInvalid(next)}
	case !a.GetUnsettled() && next == a.GetNextNonce():
		return Result{}
	case !a.GetUnsettled() && !isRestoreOpen(w.meta):
		return Result{Refusal: refuseAccountSettled(c.GetAccount(), c.GetChainId())}
	case next < a.GetNextNonce():
		return Result{Refusal: refuseNonceOutdated(next, a.GetNextNonce())}
	}
	if isRestoreOpen(w.meta) {
		w.meta.SeedSearch = nil
	}
	from := a.GetNextNonce()
	a = proto.CloneOf(a)
	a.Unsettled = false
	if c.GetNextNonce() > from {
		giveUp(a, from, c.GetNextNonce()-1)
	}
	w.moveNonce(a, c.GetNextNonce())
	w.record("account.settle", hexName(a.GetAddress()),
		fmt.Sprintf("the next nonce was %d and is %d, by block %d", from, c.GetNextNonce(), c.GetBlockNumber()))
	return Result{}
}

// giveUp adds the inclusive range [from, to] to the account's sorted list of skipped nonces. A skipped nonce is used up, but
// belongs to no deposit in this state.
func giveUp(a *fsmpb.Account, from, to uint64) {
	at, _ := slices.BinarySearchFunc(a.GetGivenUp(), from, func(r *fsmpb.NonceRange, n uint64) int {
		if r.GetFirst() < n {
			return -1
		}
		return 1
	})
	a.GivenUp = slices.Insert(a.GetGivenUp(), at, &fsmpb.NonceRange{First: from, Last: to})
}
