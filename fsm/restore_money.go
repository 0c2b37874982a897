package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file keeps a restore from costing money. That could happen in three ways: a rehearsal (a
// trial restore beside the real cluster) sends transactions of its own, a funding account is no
// longer stopped, or the restored state never finds keys that were already paid for.

// allowReplacements records that an operator has asked for the confirmation of a restore. Repeating
// it changes nothing.
func (w restoreTxn) allowReplacements(c *fsmpb.AllowReplacements) Result {
	r := w.meta.GetRestore()
	if r == nil || r.GetNumber() != c.GetNumber() {
		return Result{Refusal: refuseRestoreOutdated(c.GetNumber(), r.GetNumber())}
	}
	if r.GetOpen() && !r.GetReplacementsAllowed() {
		w.mutableRestore().ReplacementsAllowed = true
		w.record(auditaction.RestoreAllowReplacements, w.meta.GetClusterId(), fmt.Sprintf("restore %d", r.GetNumber()))
	}
	return Result{}
}

// MayReplace reports whether stuck transactions may be replaced. An unconfirmed restore may be a
// rehearsal beside the real cluster. The real cluster would mistake the rehearsal's replacement for
// another party's transaction, and would pay for a further key.
func (v *View) MayReplace() bool { return refuseRehearsal(v.Meta()) == nil }

func refuseRehearsal(m *fsmpb.Meta) *Refusal {
	if !rehearsalsPayNothing.holdsIn(m) || m.GetRestore().GetReplacementsAllowed() {
		return nil
	}
	return refuseDuringRestore(m)
}

// keepAccounts stops the funding accounts that the discarded state had stopped. It also adds the
// accounts that the cluster began to use after the backup, so that their nonces are compared with
// the keys that are found.
func (w restoreTxn) keepAccounts(old *entryTxn) {
	for was := range old.view().Accounts() {
		usedByUs := old.meta.GetClusterId() == w.meta.GetClusterId() && was.GetNextNonce() > was.GetFirstNonce()
		matters := usedByUs || was.GetStop() != nil
		if !matters || w.deposits().checkGenesis(was.GetChainId(), was.GetGenesisHash()) != nil {
			continue
		}
		a := cmp.Or(w.deposits().account(was.GetChainId(), was.GetAddress()), &fsmpb.Account{
			ChainId: was.GetChainId(), GenesisHash: was.GetGenesisHash(), Address: was.GetAddress(),
			FirstNonce: was.GetFirstNonce(), NextNonce: was.GetFirstNonce(), Unsettled: true,
		})
		mustInsert(w.txn, tableAccounts, a)
		if stop := was.GetStop(); stop != nil {
			w.deposits().addStop(a, stop.GetReason(), stop.GetNonce())
		}
	}
}

// prepareSearch records what the search for paid keys needs to know: which seed indexes it can
// leave out, and how many nonces were spent on stake changes and so belong to no key.
func (w restoreTxn) prepareSearch(backup *View, old *entryTxn) {
	r := w.mutableRestore()
	if earlier := backup.Meta().GetRestore(); earlier.GetOpen() {
		// That restore dropped unpaid keys, so the backup's keys no longer show which indexes are
		// unused.
		r.Gaps = append(slices.Clone(earlier.GetGaps()), &fsmpb.IndexRange{
			From: earlier.GetFirstIndex(),
			To:   earlier.GetNextIndex(),
		})
		r.SkippedNonces = earlier.GetSkippedNonces()
		r.ExplainedNonces = min(earlier.GetExplainedNonces(), earlier.GetSkippedNonces())
	} else {
		r.Gaps = indexGaps(backup)
	}
	for s := range old.view().StakeChanges("") {
		a := w.deposits().account(s.GetChainId(), s.GetAccount())
		ours := s.GetState() != fsmpb.StakeChange_STATE_UNKNOWN && len(s.GetAttempts()) > 0
		if a != nil && ours && s.GetAttempts()[0].GetNonce() >= a.GetNextNonce() {
			r.ExplainedNonces++
		}
	}
}

// indexGaps returns the long ranges of seed indexes that lie below a state's next index and have no
// key.
func indexGaps(v *View) (gaps []*fsmpb.IndexRange) {
	const longGap = IndexLeap / 10
	used := []uint64{v.Meta().GetNextIndex()}
	for k := range v.Keys(nil) {
		if !k.GetImported() && !IsOfferedIndex(k) {
			used = append(used, k.GetIndex())
		}
	}
	slices.Sort(used)
	from := uint64(0)
	for _, index := range used {
		if index >= from+longGap {
			gaps = append(gaps, &fsmpb.IndexRange{From: from, To: index})
		}
		from = index + 1
	}
	return gaps
}

// countsNonces reports whether the nonces that were used after the backup are being compared with
// the keys that are found.
func (w restoreTxn) countsNonces() bool {
	return w.follows(restoresCountNonces) && isRestoreOpen(w.meta)
}

// explainNonce notes that an adopted key accounts for a skipped nonce. That is not the case if
// another party paid for the key, or if the backup already has the nonce in the key's deposit d.
func (w restoreTxn) explainNonce(f *fsmpb.FoundKey, d *fsmpb.Deposit) {
	if w.countsNonces() && f.GetIndex() < FirstOfferedIndex && !isPending(d) {
		w.mutableRestore().ExplainedNonces++
	}
}

// UnexplainedNonces returns how many transactions the funding accounts sent after the backup for
// which no key has been found. Each may have paid for a key that the cluster lacks, or be a top-up
// or another party's transaction.
func UnexplainedNonces(r *fsmpb.Restore) uint64 {
	return r.GetSkippedNonces() - min(r.GetSkippedNonces(), r.GetExplainedNonces())
}

// UnexplainedStop is the prefix of the reason for stopping an account because of
// [UnexplainedNonces].
const UnexplainedStop = "the restore found no key"

// stopForUnexplainedNonces stops new deposits until an operator has checked the transactions for
// which no key was found. Signing does not wait for that.
func (w restoreTxn) stopForUnexplainedNonces() {
	n := UnexplainedNonces(w.meta.GetRestore())
	if n == 0 {
		return
	}
	for _, a := range collectRows(w.view().Accounts()) {
		if !a.GetUnsettled() {
			w.deposits().addStop(a, fmt.Sprintf(UnexplainedStop+" for %d of the transactions "+
				"that were sent after the backup: check in a block explorer "+
				"that none is the first deposit of a key that keysteward keys list lacks, "+
				"then run keysteward deposits resume", n), a.GetNextNonce())
		}
	}
}

// settleAccount records the next nonce of a funding account after a restore. It skips the nonces of
// transactions that were sent after the backup was made. If the restore is still unconfirmed, it
// also restarts the search for existing deposits of the seed's keys. The earlier search may have
// missed those transactions, if they were included after it began.
func (w restoreTxn) settleAccount(c *fsmpb.SettleAccount) Result {
	a := w.deposits().account(c.GetChainId(), c.GetAccount())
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
	if w.countsNonces() {
		w.mutableRestore().SkippedNonces += c.GetNextNonce() - from
	}
	a = proto.CloneOf(a)
	a.Unsettled = false
	if c.GetNextNonce() > from {
		addSkippedNonces(a, from, c.GetNextNonce()-1)
	}
	w.deposits().moveNonce(a, c.GetNextNonce())
	w.record(auditaction.AccountSettle, hexName(a.GetAddress()),
		fmt.Sprintf("the next nonce was %d and is %d, by block %d", from, c.GetNextNonce(), c.GetBlockNumber()))
	return Result{}
}

// addSkippedNonces adds the inclusive range [from, to] to the account's sorted list of skipped
// nonces. A skipped nonce is used up, but belongs to no deposit in this state.
func addSkippedNonces(a *fsmpb.Account, from, to uint64) {
	at, _ := slices.BinarySearchFunc(a.GetGivenUp(), from, func(r *fsmpb.NonceRange, n uint64) int {
		if r.GetFirst() < n {
			return -1
		}
		return 1
	})
	a.GivenUp = slices.Insert(a.GetGivenUp(), at, &fsmpb.NonceRange{First: from, Last: to})
}
