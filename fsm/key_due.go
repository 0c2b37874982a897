package fsm

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// dueKeys counts the keys of a pool that are already paid for and are expected to become available.
// Requests wait for these keys, so the cluster does not pay for new ones in their place.
//
// A quarantined key counts if its quarantine will end automatically. That requires a proof of
// termination, or a lease that will expire. The key does not count if its holder's successor, a
// newer pod with the same name, has reserved it.
//
// Free keys that are paused count too, because a pause can end but a deposit cannot be taken back.
// The keys of [View.AwaitedSinceRestore] and [View.AwaitedImports] count for the same reason.
func dueKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32) int {
	return dueKeysUpTo(txn, meta, pool, math.MaxInt)
}

// dueKeysUpTo is like [dueKeys], but stops counting at the limit. Commands use it, so that their
// cost does not grow with the number of pods in quarantine.
func dueKeysUpTo(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32, limit int) int {
	if !requestsAwaitDueKeys.holdsIn(meta) {
		return 0
	}
	due, err := txn.Len(tableKeys.name, indexKeyFreeAt)
	must(err)
	if due > 0 && hasPools(txn) {
		due = countWithPrefix(txn, tableKeys, indexDue, poolKey(pool))
	}
	due += pausedFreeKeys(txn, pool)
	due += awaitedKeys(txn, meta, pool)
	for a := range rows(txn, tableAllocations, indexDue, poolKey(pool)...) {
		if due >= limit {
			break
		}
		_, n := dueKeysOf(txn, a)
		due += n
	}
	return min(due, limit)
}

// coveringKeys counts what requests count on in place of deposits, although they cannot reserve it:
// the [dueKeys], the pods' former keys, and the losses that come with either (key_lost.go). It
// stops counting at the limit.
func coveringKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32, limit int) int {
	n := dueKeysUpTo(txn, meta, pool, limit)
	if !podsGetTheirKeysBack.holdsIn(meta) {
		return n
	}
	n += countFree(txn, pool, math.MaxInt) - unusedKeys(txn, pool)
	v := &View{txn: txn}
	for l := range rows(txn, tableLostKeys, indexID, poolKey(pool)...) {
		n += v.lossesOnOffer(l)
	}
	return min(n, limit)
}

// unclaimedCover counts the [coveringKeys] that no waiting request needs, up to the limit.
func unclaimedCover(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32, limit int) int {
	lacking := unreservedDemand(txn, pool)
	return max(0, coveringKeys(txn, meta, pool, lacking+limit)-lacking)
}

// awaitedKeys counts the due keys that await an operator: all that did so when the last restore was
// confirmed, and the imported ones that have come since.
func awaitedKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32) (n int) {
	confirmed := meta.GetRestore().GetConfirmedFence()
	for _, id := range poolsAwaitedBy(pool) {
		restored, err := txn.Count(tableKeys.name, indexAwaitsOperator, poolKey(id), inPoolOrder(id, confirmed))
		must(err)
		n += restored
		if importedKeysAreDue.holdsIn(meta) {
			imported, err := txn.Count(tableKeys.name, indexAwaitedImports, inPoolOrder(id, confirmed+1), poolKey(id))
			must(err)
			n += imported
		}
	}
	return n
}

const (
	// indexAwaitsOperator has the keys of [awaitsOperator], by pool and fence.
	indexAwaitsOperator = "awaits_operator"
	// indexAwaitedImports has the keys of [isAwaitedImport], in the same order.
	indexAwaitedImports = "awaited_imports"
)

func poolFenceOrdinalKey(k *fsmpb.Key) []byte {
	return append(inPoolOrder(PoolID(k), k.GetFence()), ordinalKey(k)...)
}

// awaitsOperator reports whether a key without a pod stays in quarantine until an operator confirms
// that its validator is stopped or chooses its pool, or until its deposit has been looked up.
func awaitsOperator(k *fsmpb.Key) bool {
	depositMissing := k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING
	return IsQuarantinedWithoutPod(k) && !quarantineEnds(k) && !depositMissing
}

// isAwaitedImport is [awaitsOperator] for the keys that were imported or have returned. Adopted
// keys are left out, because they often belong to another team that shares the mnemonic
// (deposit_adopted.go).
func isAwaitedImport(k *fsmpb.Key) bool {
	return (k.GetImported() || k.GetReturned()) && awaitsOperator(k)
}

// AwaitedImports iterates over the imported keys for which the requests of a pool wait. Each needs
// an operator's confirmation, or the search for its deposit.
func (v *View) AwaitedImports(pool uint32) iter.Seq[*fsmpb.Key] {
	if !importedKeysAreDue.holdsIn(v.Meta()) {
		return func(func(*fsmpb.Key) bool) {}
	}
	return rows(v.txn, tableKeys, indexAwaitedImports, poolKey(pool)...)
}

// AwaitsConfirmation reports whether a request lacks keys while imported keys of its pool wait for
// an operator to confirm that their old validator has stopped.
func (v *View) AwaitsConfirmation(r *fsmpb.Request) bool {
	if !isUnfilled(r) {
		return false
	}
	for k := range v.AwaitedImports(r.GetPool()) {
		if k.GetProof() == nil {
			return true
		}
	}
	return false
}

// IsCovered reports whether a request's pool needs no further deposit for any of its requests.
func (v *View) IsCovered(r *fsmpb.Request) bool {
	demand := unreservedDemand(v.txn, r.GetPool())
	return coveringKeys(v.txn, v.Meta(), r.GetPool(), demand) >= demand
}

// AwaitedSinceRestore iterates over the adopted and imported keys that have awaited an operator
// since the last restore was confirmed. After the backup was made, the cluster may have given these
// keys to the same pods that now ask the pool for keys.
func (v *View) AwaitedSinceRestore(pool uint32) iter.Seq[*fsmpb.Key] {
	confirmed := v.Meta().GetRestore().GetConfirmedFence()
	return func(yield func(*fsmpb.Key) bool) {
		for _, id := range poolsAwaitedBy(pool) {
			for k := range rows(v.txn, tableKeys, indexAwaitsOperator, poolKey(id)...) {
				if k.GetFence() > confirmed {
					break
				}
				if !yield(k) {
					return
				}
			}
		}
	}
}

func poolsAwaitedBy(pool uint32) []uint32 {
	if pool == 0 {
		// A key without a pool may belong to the default pool. Named pools pay nothing at all while
		// there is such a key.
		return []uint32{pool, unplacedPoolID}
	}
	return []uint32{pool}
}

func pausedFreeKeys(txn *memdb.Txn, pool uint32) int {
	return countWithPrefix(txn, tableKeys, indexPaused, poolKey(pool))
}

// AwaitedPause returns the pause that holds up a pool's requests. That happens when the requests
// need a key that is free but paused. The result is nil if the requests can be served without
// paused keys.
func (v *View) AwaitedPause(pool uint32) *fsmpb.Pause {
	k := firstWithPrefix(v.txn, tableKeys, indexPaused, poolKey(pool))
	if k == nil {
		return nil
	}
	unpaused := coveringKeys(v.txn, v.Meta(), pool, math.MaxInt) - pausedFreeKeys(v.txn, pool)
	for _, h := range v.formerHolders(pool) {
		unpaused -= h.keys + h.lost - h.usable()
	}
	if unreservedDemand(v.txn, pool) <= unpaused {
		return nil
	}
	return v.Pause(KeyTarget(k.GetPubkey()))
}

// isDue reports whether the allocation is in a quarantine that will end without further input. That
// needs a proof of termination, or a lease, whose expiry counts as such a proof.
func isDue(a *fsmpb.Allocation) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING && (a.GetProof() != nil || isLeased(a))
}

// dueKeysOf returns the cluster time at which an allocation's quarantine ends, and how many keys
// then become available. Keys that a newer pod with the same name has reserved do not count. Both
// results are 0 unless [isDue] is true.
func dueKeysOf(txn *memdb.Txn, a *fsmpb.Allocation) (atMS uint64, n int) {
	if !isDue(a) {
		return 0, 0
	}
	successor := rowByID(txn, tableRequests, podKey(a.GetPod().GetNamespace(), a.GetPod().GetName()))
	atMS = a.GetFreeAtMs()
	if a.GetProof() == nil {
		atMS = a.GetLeaseUntilMs() + a.GetLeaseWaitMs()
	}
	return atMS, len(a.GetKeys()) - len(successor.GetReserved())
}

// unreservedDemand counts the keys that requests have yet to reserve.
func unreservedDemand(txn *memdb.Txn, pool uint32) int {
	n := 0
	for r := range rows(txn, tableRequests, indexUnfilled, poolKey(pool)...) {
		n += int(r.GetWant()) - len(r.GetReserved())
	}
	return n
}

// unclaimedDueKeys counts the keys that are expected to become free (see [dueKeys]) and that no
// waiting request will need. It stops counting at the limit.
func unclaimedDueKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32, limit int) int {
	if !hasDueKeys(txn, meta, pool) {
		return 0
	}
	lacking := unreservedDemand(txn, pool)
	return max(0, dueKeysUpTo(txn, meta, pool, lacking+limit)-lacking)
}

func hasDueKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32) bool {
	return dueKeysUpTo(txn, meta, pool, 1) > 0
}

// DueFor returns when the request's wait for quarantined keys, and for keys that are kept for a
// returning pod, will end. The result is in milliseconds of cluster time. It takes into account
// that older requests are served first.
func (v *View) DueFor(r *fsmpb.Request) (atMS uint64) {
	needed := 0
	for other := range rows(v.txn, tableRequests, indexUnfilled, poolKey(r.GetPool())...) {
		if other.GetSeq() <= r.GetSeq() {
			needed += int(other.GetWant()) - len(other.GetReserved())
		}
	}
	type batch struct {
		atMS uint64
		keys int
	}
	var due []batch
	for k := range rows(v.txn, tableKeys, indexKeyFreeAt) {
		if PoolID(k) != r.GetPool() {
			continue
		}
		due = append(due, batch{k.GetFreeAtMs(), 1})
		if len(due) >= needed {
			break
		}
	}
	for a := range rows(v.txn, tableAllocations, indexDue, poolKey(r.GetPool())...) {
		if at, n := dueKeysOf(v.txn, a); n > 0 {
			l := v.LostKeysOf(a.GetPod(), a.GetPool())
			kept := keptUntil(v.returnWindow(a.GetPod(), a.GetPool()), r)
			due = append(due, batch{max(at, kept), n + v.lossesOnOffer(l)})
		}
	}
	for _, h := range v.formerHolders(r.GetPool()) {
		due = append(due, batch{keptUntil(h.window, r), h.usable()})
	}
	slices.SortFunc(due, func(a, b batch) int { return cmp.Compare(a.atMS, b.atMS) })
	for _, b := range due {
		if needed > 0 {
			atMS = b.atMS
			needed -= b.keys
		}
	}
	return atMS
}
