package fsm

import (
	"bytes"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// A pod repeats the same request at every start. If one of its keys has left since, the request
// does not order a new one. So the state counts the keys that each pod name has lost in a pool, and
// subtracts them from its requests.
//
// For example, a pod holds 4 keys and loses 2. The count is then 2, and 2 keys are left:
//
//	it asks for  it gets  the count becomes
//	5            3        2
//	4            2        2
//	3            2        1
//	2            2        0
//	1            1        0
//
// A higher request raises the number of keys that are left only when it is granted. Otherwise
// correcting a typing mistake, from 40 back to 4, would use up the count.

const tableLostKeys = "lost_keys"

func lostKeysTable() *memdb.TableSchema {
	return newTable(tableLostKeys, func(l *fsmpb.LostKeys) []byte { return lostKeysID(l.GetPod(), l.GetPool()) })
}

func lostKeysID(p *fsmpb.Pod, pool uint32) []byte {
	return append(poolKey(pool), podKey(p.GetNamespace(), p.GetName())...)
}

// LostKeysOf returns what the pod's name has lost in a pool, or nil. The pod's UID is ignored.
func (v *View) LostKeysOf(p *fsmpb.Pod, pool uint32) *fsmpb.LostKeys {
	return rowByID[*fsmpb.LostKeys](v.txn, tableLostKeys, lostKeysID(p, pool))
}

// LostKeys iterates over the counts that lower a pod's requests, by pool and pod.
func (v *View) LostKeys() iter.Seq[*fsmpb.LostKeys] {
	return func(yield func(*fsmpb.LostKeys) bool) {
		for l := range rowsFrom[*fsmpb.LostKeys](v.txn, tableLostKeys, nil) {
			if l.GetCount() > 0 && !v.othersPay(l.GetPool()) && !yield(l) {
				return
			}
		}
	}
}

func (v *View) othersPay(pool uint32) bool { return v.PoolByID(pool).GetSettings().GetExternal() }

// KeysAfterLosses returns how many keys a pod gets if it asks a pool for this many, and the request
// allows deposits.
func (v *View) KeysAfterLosses(p *fsmpb.Pod, pool, asked uint32) uint32 {
	l := v.LostKeysOf(p, pool)
	if l == nil || v.othersPay(pool) {
		return asked
	}
	left := max(l.GetLeft(), v.keysHeldInPool(p, pool))
	return max(min(asked, left), asked-min(asked, l.GetCount()))
}

// keysHeldInPool counts the keys of a pool in the allocation of the pod's name. It reads each key,
// because a restore can move a key that a pod still has as a keystore.
func (v *View) keysHeldInPool(p *fsmpb.Pod, pool uint32) (n uint32) {
	for _, pubkey := range v.Allocation(p.GetNamespace(), p.GetName()).GetKeys() {
		if PoolID(v.Key(pubkey)) == pool {
			n++
		}
	}
	return n
}

// withoutLostKeys returns the request for the keys that the pod gets. A request that allows no
// deposits stays as it is, because it cannot buy a key.
func (w keyTxn) withoutLostKeys(c keyRequest) keyRequest {
	if n := w.view().KeysAfterLosses(c.GetPod(), c.pool, c.GetKeys()); n < c.GetKeys() && !c.GetPoolOnly() {
		c.Allocate = proto.CloneOf(c.Allocate)
		c.Keys = n
	}
	return c
}

// useUpLostKeys lowers a pod's count to the number of keys that were subtracted from its request.
func (w keyTxn) useUpLostKeys(c keyRequest, subtracted uint32) {
	l := w.view().LostKeysOf(c.GetPod(), c.pool)
	if l == nil {
		return
	}
	if subtracted < l.GetCount() {
		w.recordClearing(l, l.GetCount()-subtracted)
		l = proto.CloneOf(l)
		l.Count = subtracted
		mustInsert(w.txn, tableLostKeys, l)
	}
	if subtracted == 0 {
		mustDelete(w.txn, tableLostKeys, l)
	}
}

func (w keyTxn) recordClearing(l *fsmpb.LostKeys, keys uint32) {
	w.record(auditaction.AllocationClearLost, l.GetPod().FullName(),
		plural(int(keys), "key")+" of pool "+w.view().PoolName(l.GetPool()))
}

// raiseKeysLeft notes that a pod with lost keys has been granted more keys.
func (w keyTxn) raiseKeysLeft(a *fsmpb.Allocation) {
	if l := w.view().LostKeysOf(a.GetPod(), a.GetPool()); l != nil {
		l = proto.CloneOf(l)
		l.Left = max(l.GetLeft(), w.view().keysHeldInPool(a.GetPod(), a.GetPool()))
		mustInsert(w.txn, tableLostKeys, l)
	}
}

// countLostKeys adds keys that have just been retired or moved to the count of their holder, and
// lowers its pending request by them. The argument was is the allocation before that change.
func (w keyTxn) countLostKeys(was *fsmpb.Allocation, isLost func(pubkey []byte) bool) {
	p := was.GetPod()
	pool := was.GetPool()
	if !w.follows(lostKeysAreNotBought) || w.view().othersPay(pool) {
		return
	}
	lost := slices.DeleteFunc(slices.Clone(was.GetKeys()), func(pubkey []byte) bool { return !isLost(pubkey) })
	if len(lost) == 0 {
		return
	}
	r := w.request(p)
	if r.GetPool() != pool {
		r = nil
	}
	old := w.view().LostKeysOf(p, pool)
	n := count32(lost)
	wanted := max(old.GetLeft(), r.GetKeys(), w.view().keysHeldInPool(p, pool)+n)
	mustInsert(w.txn, tableLostKeys, &fsmpb.LostKeys{
		Pod:     &fsmpb.Pod{Namespace: p.GetNamespace(), Name: p.GetName()},
		Pool:    pool,
		Count:   old.GetCount() + n,
		Left:    wanted - n,
		Pubkeys: unionOfKeys(old.GetPubkeys(), lost),
		Fence:   w.nextFence(),
	})
	if r.GetKeys() > wanted-n {
		w.lowerRequestTo(r, wanted-n)
	}
}

func unionOfKeys(a, b [][]byte) [][]byte {
	all := slices.Concat(a, b)
	slices.SortFunc(all, bytes.Compare)
	return slices.CompactFunc(all, bytes.Equal)
}

// lowerRequestTo lowers the total of a pending request. The caller assigns the surplus keys.
func (w keyTxn) lowerRequestTo(r *fsmpb.Request, keys uint32) {
	surplus := r.GetKeys() - keys
	if surplus >= r.GetWant() {
		w.deleteRequest(r)
		return
	}
	r = copyRequest(r)
	r.Keys = keys
	r.Want -= surplus
	mustInsert(w.txn, tableRequests, r)
	w.trimReservations(r)
}

// takeLostKeysAlong gives a pod that moves to another pool with its keys the count that it had. Its
// manifest will ask the new pool for as many keys as the former one.
func (w keyTxn) takeLostKeysAlong(was *fsmpb.Allocation, pool uint32) {
	l := w.view().LostKeysOf(was.GetPod(), was.GetPool())
	if l.GetCount() > w.view().LostKeysOf(was.GetPod(), pool).GetCount() && !w.view().othersPay(pool) {
		l = proto.CloneOf(l)
		l.Pool = pool
		l.Fence = w.nextFence()
		mustInsert(w.txn, tableLostKeys, l)
	}
}

// uncountReturnedKey lowers the count of the pod that has lost a key, if this write of the key puts
// it back into use in the same pool. The argument old is nil for a new key.
func (w keyTxn) uncountReturnedKey(old, k *fsmpb.Key) {
	if !mayBeReturning(old, k) {
		return
	}
	isKey := func(pubkey []byte) bool { return bytes.Equal(pubkey, k.GetPubkey()) }
	var losers []*fsmpb.LostKeys
	for l := range rows[*fsmpb.LostKeys](w.txn, tableLostKeys, indexID, poolKey(PoolID(k))...) {
		if l.GetCount() > 0 && slices.ContainsFunc(l.GetPubkeys(), isKey) {
			losers = append(losers, l)
		}
	}
	for _, l := range losers {
		mustInsert(w.txn, tableLostKeys, withFewerLosses(l, 1, slices.DeleteFunc(slices.Clone(l.GetPubkeys()), isKey)))
	}
}

// mayBeReturning reports whether a write of a key ends its retirement, or brings it into a pool.
// Adopting a key that a restore has discarded is no return, because its exit may not be known yet.
func mayBeReturning(old, k *fsmpb.Key) bool {
	switch {
	case k.GetRetiredReason() != "":
		return false
	case old == nil:
		return k.GetImported()
	case old.GetRetiredReason() != "":
		return true
	}
	return PoolID(old) != PoolID(k) && !isGenerated(old) && !isGenerated(k) && !IsUnplaced(old)
}

// withFewerLosses returns a copy of l in which the pod gets n keys more, and these keys are listed.
func withFewerLosses(l *fsmpb.LostKeys, n uint32, pubkeys [][]byte) *fsmpb.LostKeys {
	return &fsmpb.LostKeys{
		Pod:     l.GetPod(),
		Pool:    l.GetPool(),
		Count:   l.GetCount() - n,
		Left:    l.GetLeft() + n,
		Pubkeys: pubkeys,
		Fence:   l.GetFence(),
	}
}

// clearLostKeys lets a pod get all the keys that it asks for again. Repeating the command is safe,
// because it is refused once the pod has lost a further key.
func (w keyTxn) clearLostKeys(c *fsmpb.ClearLostKeys) Result {
	pool, refusal := w.pools().requirePool(c.GetPool())
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	l := w.view().LostKeysOf(&fsmpb.Pod{Namespace: c.GetNamespace(), Name: c.GetPod()}, pool.GetId())
	if l.GetCount() == 0 {
		return Result{}
	}
	if l.GetFence() != c.GetFence() {
		return Result{Refusal: refuseLostKeysChanged(l.GetPod().FullName())}
	}
	w.recordClearing(l, l.GetCount())
	mustInsert(w.txn, tableLostKeys, withFewerLosses(l, l.GetCount(), nil))
	return Result{}
}

func clearingSubject(c *fsmpb.ClearLostKeys) auditSubject {
	return auditSubject{auditaction.AllocationClearLost, c.GetNamespace() + "/" + c.GetPod()}
}

// checkLostKeys checks that each count belongs to a pool and to a pod's name, not to a UID.
func (c *invariantChecker) checkLostKeys() {
	for l := range rowsFrom[*fsmpb.LostKeys](c.view.txn, tableLostKeys, nil) {
		unknownPool := l.GetPool() != 0 && c.view.PoolByID(l.GetPool()) == nil
		if unknownPool || l.GetPod().GetUid() != "" || l.GetFence() == 0 || l.GetFence() > c.meta.GetFence() {
			c.failf("the lost keys of %v in pool %d have fence %d of %d",
				l.GetPod(), l.GetPool(), l.GetFence(), c.meta.GetFence())
		}
	}
}
