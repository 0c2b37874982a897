package fsm

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// assignKeys gives unreserved keys to requests, the oldest first: keys of the pool, then keys
// with a pending deposit, then generated ones for what the [dueKeys] will not cover. Remaining
// keys of the first two kinds, and due ones, replace reserved ones whose deposit was never
// signed, which saves that deposit. Every replacement drops one planned deposit and plans none,
// so this ends. Spare keys come last. Each pool does this for itself; only generated keys are common to all.
func (w *entryTxn) assignKeys() {
	for again := true; again; again = w.spared {
		w.fillRequests(0)
		w.planSpareKeys()
		if w.spared {
			w.spared = false
			for _, pool := range hungryPools(w.txn) {
				w.touch(pool)
			}
		}
		for _, pool := range w.touchedPools() {
			w.dropExcess(pool)
			w.fillRequests(pool)
			w.share(pool)
			w.planShared(pool)
			w.fillRequests(pool) // with the keys of a pool that is no longer shared
		}
		w.touched = nil
	}
}

// touch notes that a named pool has changed.
func (w *entryTxn) touch(pool uint32) {
	if n := len(w.touched); pool != 0 && (n == 0 || w.touched[n-1] != pool) {
		w.touched = append(w.touched, pool)
	}
}

// touchedPools returns the changed pools in order. A change of the unplaced keys concerns all.
func (w *entryTxn) touchedPools() (pools []uint32) {
	if !slices.Contains(w.touched, unplaced) {
		return slices.Compact(slices.Sorted(slices.Values(w.touched)))
	}
	for p := range lowerBound[*fsmpb.Pool](w.txn, tablePools, nil) {
		pools = append(pools, p.GetId())
	}
	return pools
}

// hungryPools returns the pools that lack keys for requests, or to be shared.
func hungryPools(txn *memdb.Txn) (pools []uint32) {
	for r := range rows[*fsmpb.Request](txn, tableRequests, indexUnfilled) {
		pools = append(pools, r.GetPool())
	}
	for p := range rows[*fsmpb.Pool](txn, tablePools, indexHungry) {
		pools = append(pools, p.GetId())
	}
	slices.Sort(pools)
	return slices.Compact(pools)
}

// dropExcess drops the newest planned deposits for which a pool has no room.
func (w *entryTxn) dropExcess(pool uint32) {
	if room(w.txn, pool) >= 0 {
		return
	}
	for _, d := range slices.Backward(gather(rows[*fsmpb.Deposit](w.txn, tableDeposits, indexUnpaid, poolKey(pool)...))) {
		if room(w.txn, pool) < 0 {
			w.dropPlanned(d)
		}
	}
}

func firstUnfilled(txn *memdb.Txn, pool uint32) *fsmpb.Request {
	return firstWith[*fsmpb.Request](txn, tableRequests, indexUnfilled, poolKey(pool))
}

func (w *entryTxn) firstKey(index string, pool uint32) *fsmpb.Key {
	return firstWith[*fsmpb.Key](w.txn, tableKeys, index, poolKey(pool))
}

func (w *entryTxn) fillRequests(pool uint32) {
	if firstUnfilled(w.txn, pool) != nil {
		w.reserveForAll(pool)
	}
	w.replacePlannedDeposits(pool)
	w.reservePausedKeys(pool)
}

// reservePausedKeys gives paused keys to the requests for the remote signer that still lack keys. The signer refuses these
// keys, but the pod signs with its others, which would all miss their duties if it waited.
func (w *entryTxn) reservePausedKeys(pool uint32) {
	nextPaused := func(pool uint32) *fsmpb.Key { return w.firstKey(indexPaused, pool) }
	if nextPaused(pool) == nil {
		return
	}
	for _, r := range gather(rows[*fsmpb.Request](w.txn, tableRequests, indexUnfilled, poolKey(pool)...)) {
		if r.GetRemote() && !w.reserveKeys(copyRequest(r), nextPaused) {
			return
		}
	}
}

// replacePlannedDeposits drops the deposits that were never signed, as far as paid or due keys can take their place.
func (w *entryTxn) replacePlannedDeposits(pool uint32) {
	for d := w.firstUnpaidDeposit(pool); d != nil; d = w.firstUnpaidDeposit(pool) {
		k := w.firstPaidKey(pool)
		if k == nil {
			w.dropCoveredDeposits(pool)
			return
		}
		w.swap(d, k)
	}
}

func (w *entryTxn) reserveForAll(pool uint32) {
	from := func(next func(pool uint32) *fsmpb.Key) {
		for {
			r := firstUnfilled(w.txn, pool)
			if r == nil || !w.reserveKeys(copyRequest(r), next) {
				return
			}
		}
	}
	due := dueKeys(w.txn, w.meta, pool)
	if due == 0 {
		from(w.firstAvailable)
		return
	}
	from(w.firstPaidKey)
	left := lackingKeys(w.txn, pool) - due
	from(func(uint32) *fsmpb.Key {
		left--
		if left < 0 {
			return nil
		}
		return w.firstAvailable(pool)
	})
}

// firstPaidKey returns an unreserved key that needs no further deposit: a free one, else
// one with a pending deposit. A lost deposit would have to be repeated.
func (w *entryTxn) firstPaidKey(pool uint32) *fsmpb.Key {
	if k := w.firstKey(indexFree, pool); k != nil {
		return k
	}
	for k := range rows[*fsmpb.Key](w.txn, tableKeys, indexLoose, poolKey(pool)...) {
		if !isPlanned(w.deposit(k.GetPubkey())) {
			return k
		}
	}
	return nil
}

// reserveKeys reserves keys for the request until it has all or none are left, and reports
// whether it has all.
func (w *entryTxn) reserveKeys(r *fsmpb.Request, next func(pool uint32) *fsmpb.Key) bool {
	for len(r.GetReserved()) < int(r.GetWant()) {
		k := next(r.GetPool())
		if k == nil {
			break
		}
		k = copyKey(k)
		k.ReservedBy = podName(r.GetPod())
		switch k.GetState() {
		case fsmpb.KeyState_KEY_STATE_FREE:
			r.Ready++
		case fsmpb.KeyState_KEY_STATE_GENERATED:
			w.planDeposit(k, r.GetPool())
		default: // its deposit is pending
		}
		w.putKey(k)
		r.Reserved = append(r.Reserved, k.GetPubkey())
	}
	mustInsert(w.txn, tableRequests, r)
	full := len(r.GetReserved()) == int(r.GetWant())
	w.grantIfReady(r)
	return full
}

func (w *entryTxn) firstAvailable(pool uint32) *fsmpb.Key {
	if k := cmp.Or(w.firstKey(indexFree, pool), w.firstKey(indexLoose, pool)); k != nil || room(w.txn, pool) <= 0 {
		return k
	}
	return lowest[*fsmpb.Key](w.txn, tableKeys, indexSpare)
}

// swap replaces a reserved key whose deposit is only planned by one that is paid for.
func (w *entryTxn) swap(d *fsmpb.Deposit, paid *fsmpb.Key) {
	unpaid := copyKey(w.key(d.GetPubkey()))
	r := copyRequest(w.requestOf(unpaid))
	at := slices.IndexFunc(r.GetReserved(), func(b []byte) bool { return bytes.Equal(b, unpaid.GetPubkey()) })
	r.Reserved[at] = paid.GetPubkey()
	if paid.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
		r.Ready++
	}
	paid = copyKey(paid)
	paid.ReservedBy = unpaid.GetReservedBy()
	w.putKey(paid)
	w.unreserve(unpaid)
	mustInsert(w.txn, tableRequests, r)
	w.grantIfReady(r)
}

// unreserve ends a key's reservation. A deposit that was never signed is dropped; others
// continue, and the key becomes free for all.
func (w *entryTxn) unreserve(k *fsmpb.Key) {
	k.ReservedBy = ""
	if d := w.deposit(k.GetPubkey()); d != nil && isUnpaid(d) {
		w.deleteDeposit(d)
		k.State = fsmpb.KeyState_KEY_STATE_GENERATED
		k.Origin = 0
	}
	w.putKey(k)
}

// trim ends the reservation of keys beyond those that the request wants.
func (w *entryTxn) trim(r *fsmpb.Request) {
	if size(r.GetReserved()) <= r.GetWant() {
		return
	}
	r = copyRequest(r)
	for _, pubkey := range r.GetReserved()[r.GetWant():] {
		k := copyKey(w.key(pubkey))
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			r.Ready--
		}
		w.unreserve(k)
	}
	r.Reserved = r.Reserved[:r.GetWant()]
	mustInsert(w.txn, tableRequests, r)
}

// withdraw deletes a request and assigns its reserved keys to others.
func (w *entryTxn) withdraw(r *fsmpb.Request) {
	w.deleteRequest(r)
	w.assignKeys()
}

func (w *entryTxn) deleteRequest(r *fsmpb.Request) {
	mustDelete(w.txn, tableRequests, r)
	w.touch(r.GetPool())
	for _, pubkey := range r.GetReserved() {
		w.unreserve(copyKey(w.key(pubkey)))
	}
	w.record("allocation.withdraw", podName(r.GetPod()), plural(int(r.GetWant()), "key")+w.textIfAudited(", UID %s", r.GetPod().GetUid()))
}

// free makes keys available to the requests that reserve them, else to the pool. Before a
// restore is confirmed they stay in quarantine: the lost history may have assigned them.
func (w *entryTxn) free(keys []*fsmpb.Key) {
	if isRestoreOpen(w.meta) {
		for _, k := range keys {
			w.quarantineWithoutPod(k)
		}
		return
	}
	ready := make(map[string]uint32)
	var waiting []*fsmpb.Request
	for _, k := range keys {
		k.State = fsmpb.KeyState_KEY_STATE_FREE
		k.Restored = false
		if k.GetPaused() && !w.requestOf(k).GetRemote() {
			w.leaveRequest(k)
		}
		w.putKey(k)
		if r := w.requestOf(k); r != nil {
			ready[k.GetReservedBy()]++
			if ready[k.GetReservedBy()] == 1 {
				waiting = append(waiting, r)
			}
		}
	}
	for _, r := range waiting {
		r = copyRequest(r)
		r.Ready += ready[podName(r.GetPod())]
		mustInsert(w.txn, tableRequests, r)
		w.grantIfReady(r)
	}
	w.assignKeys()
}

// dueKeys counts the keys in quarantine that will be free for any request by time alone. From feature level 5,
// requests wait for them, and no deposit is planned in their place. From level 6 the same holds for free keys that are
// paused, because a pause can end, and a stake cannot be taken back.
func dueKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32) int {
	if meta.GetFeatureLevel() < PoolLevel {
		return 0
	}
	due, err := txn.Len(tableKeys, indexImportFreeAt)
	must(err)
	if due > 0 && hasPools(txn) {
		due = countWith(txn, tableKeys, indexDue, poolKey(pool), due)
	}
	for a := range rows[*fsmpb.Allocation](txn, tableAllocations, indexDue, poolKey(pool)...) {
		_, n := dueKeysOf(txn, a)
		due += n
	}
	return due + pausedFreeKeys(txn, pool)
}

func pausedFreeKeys(txn *memdb.Txn, pool uint32) int {
	return countWith(txn, tableKeys, indexPaused, poolKey(pool), math.MaxInt)
}

// AwaitedPause returns the pause of a free key that the requests of a pool wait for, or nil if other keys will suffice.
func (v *View) AwaitedPause(pool uint32) *fsmpb.Pause {
	k := firstWith[*fsmpb.Key](v.txn, tableKeys, indexPaused, poolKey(pool))
	if k == nil || lackingKeys(v.txn, pool) <= dueKeys(v.txn, v.Meta(), pool)-pausedFreeKeys(v.txn, pool) {
		return nil
	}
	return v.Pause(KeyTarget(k.GetPubkey()))
}

// isDue reports whether the allocation is in quarantine with a proof, or with a lease, whose end is one.
func isDue(a *fsmpb.Allocation) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING && (a.GetProof() != nil || isLeased(a))
}

// dueKeysOf returns when the allocation ends by time alone, and how many of its keys the pod's next UID leaves to others.
func dueKeysOf(txn *memdb.Txn, a *fsmpb.Allocation) (atMS uint64, n int) {
	if !isDue(a) {
		return 0, 0
	}
	successor := first[*fsmpb.Request](txn, tableRequests, podKey(a.GetPod().GetNamespace(), a.GetPod().GetName()))
	atMS = a.GetFreeAtMs()
	if a.GetProof() == nil {
		atMS = a.GetLeaseUntilMs() + a.GetLeaseWaitMs()
	}
	return atMS, len(a.GetKeys()) - len(successor.GetReserved())
}

// lackingKeys counts the keys that requests have yet to reserve.
func lackingKeys(txn *memdb.Txn, pool uint32) int {
	n := 0
	for r := range rows[*fsmpb.Request](txn, tableRequests, indexUnfilled, poolKey(pool)...) {
		n += int(r.GetWant()) - len(r.GetReserved())
	}
	return n
}

// unclaimedDueKeys counts the due keys beyond those that requests wait for.
func unclaimedDueKeys(txn *memdb.Txn, meta *fsmpb.Meta, pool uint32) int {
	due := dueKeys(txn, meta, pool)
	if due == 0 {
		return 0
	}
	return max(0, due-lackingKeys(txn, pool))
}

// followDueKeys plans or drops deposits after a command that changed the number of due keys, or a named pool.
func (w *entryTxn) followDueKeys() {
	if w.dueChanged && w.atLevel(PoolLevel) && !isRestoreOpen(w.meta) || len(w.touched) > 0 || w.spared && hasPools(w.txn) {
		w.assignKeys()
	}
	w.dueChanged = false
	w.spared = false
}

// dropCoveredDeposits drops as many deposits that were never signed as there are unclaimed due keys.
func (w *entryTxn) dropCoveredDeposits(pool uint32) {
	for range unclaimedDueKeys(w.txn, w.meta, pool) {
		d := w.firstUnpaidDeposit(pool)
		if d == nil {
			return
		}
		w.dropPlanned(d)
	}
}

// dropPlanned drops a deposit that was never signed. A request that had its key needs another.
func (w *entryTxn) dropPlanned(d *fsmpb.Deposit) {
	k := copyKey(w.key(d.GetPubkey()))
	w.leaveRequest(k)
	w.unreserve(k)
}

// DueFor returns the cluster time, in milliseconds, at which the keys in quarantine that the request waits for are free.
// Older requests get theirs first.
func (v *View) DueFor(r *fsmpb.Request) (atMS uint64) {
	needed := 0
	for other := range rows[*fsmpb.Request](v.txn, tableRequests, indexUnfilled, poolKey(r.GetPool())...) {
		if other.GetSeq() <= r.GetSeq() {
			needed += int(other.GetWant()) - len(other.GetReserved())
		}
	}
	type batch struct {
		atMS uint64
		keys int
	}
	var due []batch
	for k := range rows[*fsmpb.Key](v.txn, tableKeys, indexImportFreeAt) {
		if PoolID(k) != r.GetPool() {
			continue
		}
		due = append(due, batch{k.GetFreeAtMs(), 1})
		if len(due) >= needed {
			break
		}
	}
	for a := range rows[*fsmpb.Allocation](v.txn, tableAllocations, indexDue, poolKey(r.GetPool())...) {
		if at, n := dueKeysOf(v.txn, a); n > 0 {
			due = append(due, batch{at, n})
		}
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
