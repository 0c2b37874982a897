package fsm

import (
	"bytes"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A pod repeats the same request at every start. If one of its keys has left since, that request is
// no order for a new one. This file decides what a request gets after such a loss. key_lost_count.go
// decides what counts as one, and key_former.go defines former, unused and recent keys.
//
// # Terms
//
// A pod is a namespace and a name here, in one pool. Its UID does not matter.
//
//	count     The number of keys that the pod has lost, and that must not be bought.
//	left      The number of keys that the pod is known to want besides those.
//	own keys  The keys that the pod holds, and its former keys.
//	stand-in  A free key that the pod gets in place of a lost one.
//
// # Rules
//
//  1. The count is subtracted from a request, but not below left or the pod's own keys. The part
//     that was not subtracted is used up, because the operator has lowered the request herself.
//  2. Where the cluster cannot pay, every free key is a stand-in, unless it is recent.
//  3. Where it can pay, a stand-in could make it buy a key for another pod. So only a pod that
//     would have no key gets stand-ins, and only other pods' former keys.
//  4. A stand-in lowers the count. If another pod awaits that key, the loss passes to that pod.
//  5. A pod that takes the former keys of a released pod takes over that pod's count, as far as it
//     asks for more (key_offer.go). The pods of a Deployment get a new name at every start.
//  6. Where the cluster cannot pay, a pod with a count that asks for no more than count and left
//     does not wait for a key that another pod has taken (key_foresee.go).
//
// From Izar on there are no stand-ins: the stake of consolidated validators is in their target, and
// a free key is another pod's whole stake.
//
// So a count falls only by an operator's step, or if a key that is already paid takes its place.
//
// For example, a pod holds 4 keys and loses 2, where the cluster pays. Count and left are then 2:
//
//	it asks for  it gets  the count becomes
//	5            3        2
//	4            2        2
//	3            2        1
//	2            2        0
//	1            1        0
//
// A higher request raises left only when it is granted. Otherwise correcting a typing mistake, from
// 40 back to 4, would use up the count.

// LostKeysOf returns what the pod's name has lost in a pool, or nil. The pod's UID is ignored.
func (v *View) LostKeysOf(p *fsmpb.Pod, pool uint32) *fsmpb.LostKeys {
	return rowByID(v.txn, tableLostKeys, podInPoolID(p, pool))
}

// LostKeys iterates over the counts that lower a pod's requests, by pool and pod.
func (v *View) LostKeys() iter.Seq[*fsmpb.LostKeys] {
	return func(yield func(*fsmpb.LostKeys) bool) {
		for l := range rowsFrom(v.txn, tableLostKeys, nil) {
			if l.GetCount() > 0 && !yield(l) {
				return
			}
		}
	}
}

// subtractLosses applies rule 1. It returns what remains of asked after lost keys.
func (v *View) subtractLosses(l *fsmpb.LostKeys, asked, lost uint32) uint32 {
	own := v.keysHeldInPool(l.GetPod(), l.GetPool()) + v.freeFormerKeys(l.GetPod(), l.GetPool())
	return max(min(asked, max(l.GetLeft(), own)), asked-min(asked, lost))
}

// freeFormerKeys counts a pod's former keys that are not paused, whether it reserves them or not.
func (v *View) freeFormerKeys(p *fsmpb.Pod, pool uint32) uint32 {
	n := uint32(v.countFormerKeys(p, pool, false)) //nolint:gosec // keys are counted one by one
	for _, pubkey := range v.Request(p.GetNamespace(), p.GetName()).GetReserved() {
		if k := v.Key(pubkey); !k.GetPaused() && k.GetFormerHolder() == p.FullName() && PoolID(k) == pool {
			n++
		}
	}
	return n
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
	}
	if subtracted == 0 {
		mustDelete(w.txn, tableLostKeys, l)
	} else {
		w.putLostKeys(l)
	}
}

// raiseKeysLeft notes that a pod with lost keys has been granted more keys.
func (w keyTxn) raiseKeysLeft(a *fsmpb.Allocation) {
	if l := w.view().LostKeysOf(a.GetPod(), a.GetPool()); l != nil {
		l = proto.CloneOf(l)
		l.Left = max(l.GetLeft(), w.view().keysHeldInPool(a.GetPod(), a.GetPool()))
		w.putLostKeys(l)
	}
}

// cannotPay reports whether only a change of settings could let the cluster buy a key for the
// request. An empty funding account or a daily limit does not count.
func (v *View) cannotPay(c keyRequest) bool {
	return c.GetPoolOnly() || c.GetCannotPay() || allowedDeposits(v.PoolByID(c.pool)) <= 0
}

// grantStandIns applies rules 2 to 4 after the rest of a request is granted, and returns the number
// of stand-ins. The request c is the one from which the count was subtracted.
func (w keyTxn) grantStandIns(c keyRequest) uint32 {
	p := c.GetPod()
	v := w.view()
	lost := int(v.LostKeysOf(p, c.pool).GetCount())
	// Without keys of this pool, an allocation under the pod's name belongs to another pool.
	isServed := w.request(p) == nil && (c.GetKeys() > 0 || w.allocation(p) == nil)
	if !w.follows(lossesOnlyForbidPurchases) || lost == 0 || !isServed || w.pq().isAfterIzar() {
		return 0
	}
	var keys []*fsmpb.Key
	holders := v.formerHolders(c.pool)
	switch {
	case v.cannotPay(c):
		keys = appendUpTo(nil, lost, rows(w.txn, tableKeys, indexUnused, poolKey(c.pool)...))
		holders = slices.DeleteFunc(holders, formerHolder.isRecent)
	case c.GetKeys() > 0:
		return 0
	}
	for _, h := range holders {
		keys = appendUpTo(keys, lost, v.formerKeys(h.pod, c.pool, false))
	}
	if len(keys) == 0 {
		return 0
	}
	passed := uint32(0)
	for _, l := range w.lossesWithoutHolder(keys) {
		w.passLoss(p, l.pod, c.pool, count32(l.pubkeys))
		passed += count32(l.pubkeys)
	}
	if l := v.LostKeysOf(p, c.pool); l != nil {
		w.putLostKeys(withFewerLosses(l, count32(keys)-passed, l.GetPubkeys()))
	}
	w.grant(&fsmpb.Request{Pod: p, Remote: c.remote, Pool: c.pool}, keys)
	return count32(keys)
}

// lossesOnOffer returns the count that another pod can take over by rule 5, now or at the end of a
// quarantine. The argument may be nil.
func (v *View) lossesOnOffer(l *fsmpb.LostKeys) int {
	p := l.GetPod()
	if v.Request(p.GetNamespace(), p.GetName()) != nil {
		return 0
	}
	hasKeysToOffer := firstWithPrefix(v.txn, tableKeys, indexFormer, podInPoolID(p, l.GetPool())) != nil
	if a := v.Allocation(p.GetNamespace(), p.GetName()); a != nil {
		hasKeysToOffer = isDue(a) && a.GetPool() == l.GetPool()
	}
	if !hasKeysToOffer {
		return 0
	}
	return int(l.GetCount())
}

// passedLoss is a part of a pod's count that passes to another pod.
type passedLoss struct {
	from  *fsmpb.Pod
	count uint32
}

// passLoss moves n from one pod's count to another's, with as many lost keys, whose return then
// lowers the new count.
func (w keyTxn) passLoss(from, to *fsmpb.Pod, pool, n uint32) {
	l := w.view().LostKeysOf(from, pool)
	stay := 0
	if n < l.GetCount() {
		stay = max(0, len(l.GetPubkeys())-int(n))
		w.putLostKeys(withFewerLosses(l, n, l.GetPubkeys()[:stay]))
	} else {
		mustDelete(w.txn, tableLostKeys, l)
	}
	w.addLosses(to, pool, n, l.GetPubkeys()[stay:])
}

// addLosses raises a pod's count by n. The pod's allocation must not have the lost keys any more.
func (w keyTxn) addLosses(p *fsmpb.Pod, pool, n uint32, pubkeys [][]byte) *fsmpb.LostKeys {
	old := w.view().LostKeysOf(p, pool)
	had := old.GetLeft()
	// Former keys are not counted as left, because the pod may have given them up. The first test
	// saves reading all keys of a large pod for each one that it loses.
	if count32(w.allocation(p).GetKeys())+n > had {
		had = max(had, w.view().keysHeldInPool(p, pool)+n)
	}
	l := &fsmpb.LostKeys{
		Pod:     nameOnly(p),
		Pool:    pool,
		Count:   old.GetCount() + n,
		Left:    had - n,
		Pubkeys: unionOfKeys(old.GetPubkeys(), pubkeys),
		Fence:   w.nextFence(),
	}
	w.putLostKeys(l)
	return l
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

// unionOfKeys returns a new sorted list with the keys of a sorted list and of another.
func unionOfKeys(sorted, more [][]byte) [][]byte {
	all := make([][]byte, 0, len(sorted)+len(more))
	for _, pubkey := range slices.CompactFunc(slices.SortedFunc(slices.Values(more), bytes.Compare), bytes.Equal) {
		at, isListed := slices.BinarySearchFunc(sorted, pubkey, bytes.Compare)
		all = append(all, sorted[:at]...)
		sorted = sorted[at:]
		if !isListed {
			all = append(all, pubkey)
		}
	}
	return append(all, sorted...)
}

func nameOnly(p *fsmpb.Pod) *fsmpb.Pod {
	return &fsmpb.Pod{Namespace: p.GetNamespace(), Name: p.GetName()}
}

func (w keyTxn) putLostKeys(l *fsmpb.LostKeys) {
	mustInsert(w.txn, tableLostKeys, l)
	if w.follows(lossesOnlyForbidPurchases) {
		w.markCoverChanged(l.GetPool())
	}
}

// deleteLostKeys deletes the counts of a pool, because a new pool of that name has lost nothing.
func (w keyTxn) deleteLostKeys(pool uint32) {
	for _, l := range collectRows(rows(w.txn, tableLostKeys, indexID, poolKey(pool)...)) {
		mustDelete(w.txn, tableLostKeys, l)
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
	w.putLostKeys(withFewerLosses(l, l.GetCount(), nil))
	return Result{}
}

func (w keyTxn) recordClearing(l *fsmpb.LostKeys, keys uint32) {
	w.recordPod(auditaction.AllocationClearLost, l,
		plural(int(keys), "key")+" of pool "+w.view().PoolName(l.GetPool()))
}

func clearingSubject(c *fsmpb.ClearLostKeys) auditSubject {
	return auditSubject{auditaction.AllocationClearLost, c.GetNamespace() + "/" + c.GetPod()}
}

// checkLostKeys checks that each count belongs to a pool and to a pod's name, not to a UID, and
// that its keys are sorted.
func (c *invariantChecker) checkLostKeys() {
	for l := range rowsFrom(c.view.txn, tableLostKeys, nil) {
		unknownPool := l.GetPool() != 0 && c.view.PoolByID(l.GetPool()) == nil
		if unknownPool || l.GetPod().GetUid() != "" || l.GetFence() == 0 || l.GetFence() > c.meta.GetFence() {
			c.failf("the lost keys of %v in pool %d have fence %d of %d",
				l.GetPod(), l.GetPool(), l.GetFence(), c.meta.GetFence())
		}
		if !slices.IsSortedFunc(l.GetPubkeys(), bytes.Compare) {
			c.failf("the lost keys of %v in pool %d are not sorted", l.GetPod(), l.GetPool())
		}
	}
}
