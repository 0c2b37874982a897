package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// dueKeys counts the keys in quarantine that will be free for any request by time alone. From feature level 5,
// requests wait for them, and no deposit is planned in their place.
func dueKeys(txn *memdb.Txn, meta *fsmpb.Meta) int {
	if meta.GetFeatureLevel() < 5 {
		return 0
	}
	due, err := txn.Len(tableKeys, indexImportFreeAt)
	must(err)
	for a := range rows[*fsmpb.Allocation](txn, tableAllocations, indexDue) {
		_, n := dueKeysOf(txn, a)
		due += n
	}
	return due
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
	if atMS = a.GetFreeAtMs(); a.GetProof() == nil {
		atMS = a.GetLeaseUntilMs() + a.GetLeaseWaitMs()
	}
	return atMS, len(a.GetKeys()) - len(successor.GetReserved())
}

// lackingKeys counts the keys that requests have yet to reserve.
func lackingKeys(txn *memdb.Txn) int {
	n := 0
	for r := range rows[*fsmpb.Request](txn, tableRequests, indexUnfilled) {
		n += int(r.GetWant()) - len(r.GetReserved())
	}
	return n
}

// unclaimedDueKeys counts the due keys beyond those that requests wait for.
func unclaimedDueKeys(txn *memdb.Txn, meta *fsmpb.Meta) int {
	due := dueKeys(txn, meta)
	if due == 0 {
		return 0
	}
	return max(0, due-lackingKeys(txn))
}

// followDueKeys plans or drops deposits after a command that changed the number of due keys.
func (w *entryTxn) followDueKeys() {
	if w.dueChanged && w.atLevel(5) && !isRestoreOpen(w.meta) {
		w.assignKeys()
	}
	w.dueChanged = false
}

// dropCoveredDeposits drops as many deposits that were never signed as there are unclaimed due keys.
func (w *entryTxn) dropCoveredDeposits() {
	for range unclaimedDueKeys(w.txn, w.meta) {
		d := w.firstUnpaidDeposit()
		if d == nil {
			return
		}
		k := copyKey(w.key(d.GetPubkey()))
		r := copyRequest(w.requestOf(k))
		r.Reserved = slices.DeleteFunc(r.Reserved, func(pubkey []byte) bool { return bytes.Equal(pubkey, k.GetPubkey()) })
		mustInsert(w.txn, tableRequests, r)
		w.unreserve(k)
	}
}

// DueFor returns the cluster time, in milliseconds, at which the keys in quarantine that the request waits for are free.
// Older requests get theirs first.
func (v *View) DueFor(r *fsmpb.Request) (atMS uint64) {
	needed := 0
	for other := range rows[*fsmpb.Request](v.txn, tableRequests, indexUnfilled) {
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
		if due = append(due, batch{k.GetFreeAtMs(), 1}); len(due) >= needed {
			break
		}
	}
	for a := range rows[*fsmpb.Allocation](v.txn, tableAllocations, indexDue) {
		if at, n := dueKeysOf(v.txn, a); n > 0 {
			due = append(due, batch{at, n})
		}
	}
	slices.SortFunc(due, func(a, b batch) int { return cmp.Compare(a.atMS, b.atMS) })
	for _, b := range due {
		if needed > 0 {
			atMS, needed = b.atMS, needed-b.keys
		}
	}
	return atMS
}
