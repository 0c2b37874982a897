package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// assignKeys gives unreserved keys to requests, the oldest first: keys of the pool, then keys
// with a pending deposit, then generated ones for what the [dueKeys] will not cover. Remaining
// keys of the first two kinds, and due ones, replace reserved ones whose deposit was never
// signed, which saves that deposit. Every replacement drops one planned deposit and plans none,
// so this ends. Spare keys come last.
func (w *entryTxn) assignKeys() {
	w.fillRequests()
	w.planSpareKeys()
}

func (w *entryTxn) fillRequests() {
	if lowest[*fsmpb.Request](w.txn, tableRequests, indexUnfilled) != nil {
		w.reserveForAll()
	}
	for d := w.firstUnpaidDeposit(); d != nil; d = w.firstUnpaidDeposit() {
		k := w.firstPaidKey()
		if k == nil {
			w.dropCoveredDeposits()
			return
		}
		w.swap(d, k)
	}
}

func (w *entryTxn) reserveForAll() {
	from := func(next func() *fsmpb.Key) {
		for {
			r := lowest[*fsmpb.Request](w.txn, tableRequests, indexUnfilled)
			if r == nil || !w.reserveKeys(copyRequest(r), next) {
				return
			}
		}
	}
	due := dueKeys(w.txn, w.meta)
	if due == 0 {
		from(w.firstAvailable)
		return
	}
	from(w.firstPaidKey)
	left := lackingKeys(w.txn) - due
	from(func() *fsmpb.Key {
		if left--; left < 0 {
			return nil
		}
		return w.firstAvailable()
	})
}

// firstPaidKey returns an unreserved key that needs no further deposit: one of the pool, else
// one with a pending deposit. A lost deposit would have to be repeated.
func (w *entryTxn) firstPaidKey() *fsmpb.Key {
	if k := lowest[*fsmpb.Key](w.txn, tableKeys, indexPool); k != nil {
		return k
	}
	for k := range rows[*fsmpb.Key](w.txn, tableKeys, indexLoose) {
		if !isPlanned(w.deposit(k.GetPubkey())) {
			return k
		}
	}
	return nil
}

// reserveKeys reserves keys for the request until it has all or none are left, and reports
// whether it has all.
func (w *entryTxn) reserveKeys(r *fsmpb.Request, next func() *fsmpb.Key) bool {
	for len(r.GetReserved()) < int(r.GetWant()) {
		k := next()
		if k == nil {
			break
		}
		k = copyKey(k)
		k.ReservedBy = podName(r.GetPod())
		switch k.GetState() {
		case fsmpb.KeyState_KEY_STATE_FREE:
			r.Ready++
		case fsmpb.KeyState_KEY_STATE_GENERATED:
			k.State = fsmpb.KeyState_KEY_STATE_DEPOSITING
			w.planDeposit(k.GetPubkey())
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

func (w *entryTxn) firstAvailable() *fsmpb.Key {
	for _, index := range []string{indexPool, indexLoose, indexSpare} {
		if k := lowest[*fsmpb.Key](w.txn, tableKeys, index); k != nil {
			return k
		}
	}
	return nil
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
	mustDelete(w.txn, tableRequests, r)
	for _, pubkey := range r.GetReserved() {
		w.unreserve(copyKey(w.key(pubkey)))
	}
	w.record("allocation.withdraw", podName(r.GetPod()), plural(int(r.GetWant()), "key")+w.textIfAudited(", UID %s", r.GetPod().GetUid()))
	w.assignKeys()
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
		k.State, k.Restored = fsmpb.KeyState_KEY_STATE_FREE, false
		w.putKey(k)
		if r := w.requestOf(k); r != nil {
			if ready[k.GetReservedBy()]++; ready[k.GetReservedBy()] == 1 {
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
