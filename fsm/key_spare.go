package fsm

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// MaxSpareKeys is the maximum number of spare keys.
const MaxSpareKeys = 10_000

// Spares counts the spare keys, grouped by the progress of their deposits. A spare key is prepared
// in advance in the default pool, and is not reserved for any pod's request.
type Spares struct {
	// Wanted is the configured number of spare keys.
	Wanted int
	// Free counts the keys that can be assigned.
	Free int
	// OnTheirWay counts the keys whose deposit is signed but not final.
	OnTheirWay int
	// Planned counts the keys whose deposit was never signed.
	Planned int
}

func (v *View) wantedSpares(pool uint32) int {
	if pool != 0 || v.IsAfterIzar() {
		return 0
	}
	return int(v.DepositStatus().GetSpareKeys())
}

// setSpareKeys sets the wanted number of spare keys, and plans or drops deposits to match it.
func (w keyTxn) setSpareKeys(c *fsmpb.SetSpareKeys) Result {
	if c.GetKeys() > MaxSpareKeys {
		return Result{Refusal: refuseSpareKeysInvalid(c.GetKeys(), MaxSpareKeys)}
	}
	old := w.deposits().depositStatus()
	if old.GetSpareKeys() == c.GetKeys() {
		return Result{}
	}
	s := &fsmpb.DepositStatus{SinceWallMs: w.cmd.GetWallMs()}
	if old != nil {
		s = proto.CloneOf(old)
	}
	s.SpareKeys = c.GetKeys()
	mustInsert(w.txn, tableStatus, s)
	w.record(auditaction.SpareKeysSet, "", plural(int(c.GetKeys()), "key"))
	w.planSpareKeys()
	return Result{}
}

// planSpareKeys plans deposits until there are enough spare keys or no generated key is left. If
// there are too many spare keys, it drops unsigned deposits. It must run after
// [keyTxn.fillRequests], so that requests are served first.
func (w keyTxn) planSpareKeys() {
	wanted := w.view().wantedSpares(0)
	have, planned := unreservedDeposits(w.txn, 0)
	if wanted > 0 {
		have += countFree(w.txn, 0, wanted-have) + unclaimedDueKeys(w.txn, w.meta, 0, wanted)
	}
	for len(planned) > 0 && have+len(planned) > wanted {
		last := len(planned) - 1
		w.unreserve(copyKey(w.key(planned[last].GetPubkey())))
		planned = planned[:last]
	}
	for n := have + len(planned); n < wanted; n++ {
		k := lowestRow(w.txn, tableKeys, indexGenerated)
		if k == nil {
			return
		}
		w.putKey(w.deposits().planDeposit(copyKey(k), 0))
	}
}

// unreservedDeposits examines a pool's unfinished deposits whose keys are not reserved. It returns
// how many of them are signed, and lists the ones that were never signed, oldest first. A deposit
// whose transactions were lost is in neither group (see [depositTxn.maySign]).
func unreservedDeposits(txn *memdb.Txn, pool uint32) (signed int, planned []*fsmpb.Deposit) {
	for k := range rows(txn, tableKeys, indexDepositing, poolKey(pool)...) {
		d := rowByID(txn, tableDeposits, k.GetPubkey())
		switch {
		case isUnpaid(d):
			planned = append(planned, d)
		case !isPlanned(d):
			signed++
		}
	}
	slices.SortFunc(planned, func(a, b *fsmpb.Deposit) int { return cmp.Compare(a.GetSeq(), b.GetSeq()) })
	return signed, planned
}

// countFree counts the free keys of a pool that are neither reserved nor paused. It stops counting
// at the limit.
func countFree(txn *memdb.Txn, pool uint32, limit int) int {
	return min(max(0, limit), countWithPrefix(txn, tableKeys, indexFree, poolKey(pool)))
}

// Spares counts the keys of the default pool that no request reserves.
func (v *View) Spares() Spares {
	signed, planned := unreservedDeposits(v.txn, 0)
	return Spares{
		Wanted: v.wantedSpares(0), Free: countFree(v.txn, 0, math.MaxInt),
		OnTheirWay: signed, Planned: len(planned),
	}
}

// SpareShortfall returns how many keys must be generated as spare keys, in addition to
// [View.Shortfall].
func (v *View) SpareShortfall() int {
	wanted := v.wantedSpares(0)
	if wanted == 0 {
		return 0
	}
	signed, planned := unreservedDeposits(v.txn, 0)
	have := signed + len(planned) + unclaimedDueKeys(v.txn, v.Meta(), 0, wanted)
	return max(0, wanted-have-countFree(v.txn, 0, wanted-have))
}

// checkSpares checks that the right number of deposits is planned for spare keys.
func (c *invariantChecker) checkSpares() {
	s := c.view.Spares()
	if s.Planned > 0 && s.Free+s.OnTheirWay+s.Planned+unclaimedDueKeys(c.view.txn, c.meta, 0, s.Wanted) > s.Wanted {
		c.failf(
			"%d deposits are planned for nobody, "+
				"beside %d free keys and %d on their way, while %d spare keys are wanted",
			s.Planned, s.Free, s.OnTheirWay, s.Wanted)
	}
	k := lowestRow(c.view.txn, tableKeys, indexGenerated)
	if k != nil && c.view.SpareShortfall() > 0 {
		c.failf("%d spare keys are missing while key %x is to be had", c.view.SpareShortfall(), k.GetPubkey())
	}
}
