package fsm

import (
	"maps"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Order is a number of equal deposits that the cluster has yet to sign.
type Order struct {
	Pool string
	Keys int
	// Terms is nil if the leader's settings apply.
	Terms *fsmpb.DepositTerms
}

// UnpaidOrders returns what the cluster would pay for without being asked again, in the order of
// the pools' IDs. It includes the deposits that are not planned yet, because they wait for a key,
// for a pod's predecessor, or for adopted keys to get their pool.
//
// The decisions of a restore depend on this result, so changing it needs a new feature level.
func (v *View) UnpaidOrders() (orders []Order) {
	byOrigin := make(map[uint32]int)
	for d := range v.ToSign() {
		byOrigin[v.Key(d.GetPubkey()).GetOrigin()]++
	}
	requested := make(map[uint32]int)
	for r := range v.Requests() {
		requested[r.GetPool()] += int(r.GetWant()) - len(r.GetReserved())
	}
	byOrigin[0] += v.uncoveredKeyCount(0, requested[0]) + v.unplannedSpares()
	for p := range v.Pools() {
		wanted := max(v.uncoveredKeyCount(p.GetId(), requested[p.GetId()]), sharedKeyShortfall(p))
		byOrigin[originIn(p)] += max(0, min(wanted, allowedDeposits(p)))
	}
	for _, origin := range slices.Sorted(maps.Keys(byOrigin)) {
		if keys := byOrigin[origin]; keys > 0 {
			orders = append(orders, Order{
				Pool:  v.PoolName(origin >> termsBits),
				Keys:  keys,
				Terms: termsOf(v.txn, origin),
			})
		}
	}
	return orders
}

// uncoveredKeyCount returns how many of the requested keys the pool can cover neither with free
// keys nor with due keys, which are expected to become free without a payment.
func (v *View) uncoveredKeyCount(pool uint32, requested int) int {
	return max(0, requested-dueKeys(v.txn, v.Meta(), pool)-countFree(v.txn, pool, requested))
}

// unplannedSpares is [View.SpareShortfall], less the keys that the confirmation of a restore will
// make free or due.
func (v *View) unplannedSpares() int {
	lacking := v.SpareShortfall()
	if !v.RestoreOpen() {
		return lacking
	}
	if importedKeysAreDue.holdsIn(v.Meta()) && lacking > 0 {
		// These keys are due already, so the loop must not subtract them again.
		lacking += awaitedKeys(v.txn, v.Meta(), 0)
	}
	for _, pool := range poolsAwaitedBy(0) {
		lacking -= countWithPrefix(v.txn, tableKeys, indexAwaitsOperator, poolKey(pool))
	}
	return max(0, lacking)
}
