package fsm

import (
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// supplyChanges says where a command may have changed the supply of keys or the demand for them. It
// decides whether [keyTxn.assignKeys] runs after the command, and which pools it visits, so that a
// command spends no time on the other pools.
//
// Every write of a key is marked automatically. A command that writes a request, an allocation, a
// deposit or a pool must set the mark itself. Marking those writes automatically would add marks,
// and that would change when the entries of released feature levels assign keys. A missing mark
// breaks an invariant of key_assign.go, which the tests check after every command.
type supplyChanges struct {
	// pools has the IDs of the named pools that have changed.
	pools []uint32
	// due is set if the number of keys that are expected to become free may have changed (see
	// [dueKeys]).
	due bool
	// generated is set if a key was stored in the state "generated", from which any pool can take
	// it.
	generated bool
}

// reassignAfterCommand runs after every command, and assigns keys for the changes that the command
// has not handled itself.
func (w keyTxn) reassignAfterCommand() {
	poolChanged := len(w.supply.pools) > 0
	depositsMayDiffer := w.supply.due && w.follows(requestsAwaitDueKeys) && !isRestoreOpen(w.meta)
	poolMayTakeKey := w.supply.generated && hasPools(w.txn)
	if poolChanged || depositsMayDiffer || poolMayTakeKey {
		w.assignKeys()
	}
	w.supply = supplyChanges{}
}

// markKeyChanged notes the write of a key. The argument old is nil for a new key.
func (w keyTxn) markKeyChanged(old, k *fsmpb.Key) {
	paused := k.GetPaused() || old.GetPaused()
	awaited := w.follows(restoredKeysAreDue) && (awaitsOperator(k) || awaitsOperator(old))
	if quarantineEnds(k) || paused || awaited {
		w.supply.due = true
	}
	if isGenerated(k) {
		w.supply.generated = true
	}
	w.markPoolChanged(PoolID(old))
	w.markPoolChanged(PoolID(k))
}

// markQuarantineChanged notes that the keys of an allocation may have become due, or may have
// ceased to be due.
func (w keyTxn) markQuarantineChanged(a *fsmpb.Allocation) { w.markCoverChanged(a.GetPool()) }

// markCoverChanged notes that the [coveringKeys] of a pool may have changed.
func (w keyTxn) markCoverChanged(pool uint32) {
	w.supply.due = true
	w.markPoolChanged(pool)
}

// markPoolChanged notes that the next [keyTxn.assignKeys] must visit a named pool. The default pool
// is always visited.
func (w keyTxn) markPoolChanged(pool uint32) {
	if n := len(w.supply.pools); pool != 0 && (n == 0 || w.supply.pools[n-1] != pool) {
		w.supply.pools = append(w.supply.pools, pool)
	}
}

// markPoolsForGeneratedKeys marks the pools that could take a key that was just generated or given
// back.
func (w keyTxn) markPoolsForGeneratedKeys() {
	if !w.supply.generated {
		return
	}
	w.supply.generated = false
	for _, pool := range poolsNeedingKeys(w.txn) {
		w.markPoolChanged(pool)
	}
}

// poolsToVisit returns the IDs of the pools that assignKeys must process, in ascending order.
// Normally these are the pools that have changed. However, a key that has no pool yet (see
// [IsUnplaced]) blocks deposits in every named pool. So if such a key has changed, the result has
// all named pools.
func (w keyTxn) poolsToVisit() (pools []uint32) {
	if !slices.Contains(w.supply.pools, unplacedPoolID) {
		return slices.Compact(slices.Sorted(slices.Values(w.supply.pools)))
	}
	for p := range rowsFrom(w.txn, tablePools, nil) {
		pools = append(pools, p.GetId())
	}
	return pools
}

// poolsNeedingKeys returns the pools in which a request still lacks keys, and the shared pools that
// have fewer keys than configured.
func poolsNeedingKeys(txn *memdb.Txn) (pools []uint32) {
	for r := range rows(txn, tableRequests, indexUnfilled) {
		pools = append(pools, r.GetPool())
	}
	for p := range rows(txn, tablePools, indexShortOfKeys) {
		pools = append(pools, p.GetId())
	}
	slices.Sort(pools)
	return slices.Compact(pools)
}

// markPoolsWithImports marks the pools whose requests may wait for imported keys, which a new
// feature level can make due.
func (w keyTxn) markPoolsWithImports() {
	if !w.follows(importedKeysAreDue) {
		return
	}
	for r := range w.view().Requests() {
		w.markPoolChanged(r.GetPool())
	}
}
