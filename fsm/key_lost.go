package fsm

import (
	"bytes"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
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
//
// A key remembers its former holder until another pod gets it, for two reasons:
//
//   - A pod also loses a key while it is stopped. A keystore is exported only after a release.
//   - A pod can always have its former keys that are still free, because they cost nothing. It gets
//     them before other free keys, so that pods which restart together do not swap their keys.

const (
	// indexFreeAfterPod has the keys of [isFreeAfterAPod], by pool and pod.
	indexFreeAfterPod = "free_after_pod"
)

func isFreeAfterAPod(k *fsmpb.Key) bool { return k.GetFormerHolder() != "" && isUnreservedFree(k) }

// preferFormerKey returns a free key that the request's pod had before, to be used in place of the
// key k. If there is none, or if k is not free, it returns k.
func (w keyTxn) preferFormerKey(r *fsmpb.Request, k *fsmpb.Key) *fsmpb.Key {
	if isUnreservedFree(k) {
		id := lostKeysID(r.GetPod(), r.GetPool())
		for former := range rows(w.txn, tableKeys, indexFreeAfterPod, id...) {
			return former
		}
	}
	return k
}

func lostKeysID(p *fsmpb.Pod, pool uint32) []byte {
	return append(poolKey(pool), podKey(p.GetNamespace(), p.GetName())...)
}

// LostKeysOf returns what the pod's name has lost in a pool, or nil. The pod's UID is ignored.
func (v *View) LostKeysOf(p *fsmpb.Pod, pool uint32) *fsmpb.LostKeys {
	return rowByID(v.txn, tableLostKeys, lostKeysID(p, pool))
}

// LostKeys iterates over the counts that lower a pod's requests, by pool and pod.
func (v *View) LostKeys() iter.Seq[*fsmpb.LostKeys] {
	return func(yield func(*fsmpb.LostKeys) bool) {
		for l := range rowsFrom(v.txn, tableLostKeys, nil) {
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
	return v.subtractLosses(l, asked, l.GetCount())
}

// subtractLosses subtracts lost from asked, but goes no lower than the keys that are left.
func (v *View) subtractLosses(l *fsmpb.LostKeys, asked, lost uint32) uint32 {
	own := v.keysHeldInPool(l.GetPod(), l.GetPool()) + v.freeFormerKeys(l.GetPod(), l.GetPool())
	return max(min(asked, max(l.GetLeft(), own)), asked-min(asked, lost))
}

// freeFormerKeys counts the free keys of a pool that the pod had last, and can have again at once.
func (v *View) freeFormerKeys(p *fsmpb.Pod, pool uint32) (n uint32) {
	for range rows(v.txn, tableKeys, indexFreeAfterPod, lostKeysID(p, pool)...) {
		n++
	}
	for _, pubkey := range v.Request(p.GetNamespace(), p.GetName()).GetReserved() {
		k := v.Key(pubkey)
		isReady := k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && !k.GetPaused()
		if isReady && k.GetFormerHolder() == p.FullName() && PoolID(k) == pool {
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
	w.recordPod(auditaction.AllocationClearLost, l,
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

// countLostKeys adds keys that have just been retired or moved to the count of their holder. The
// argument was is the allocation before that change.
func (w keyTxn) countLostKeys(was *fsmpb.Allocation, isLost func(pubkey []byte) bool) {
	lost := slices.DeleteFunc(slices.Clone(was.GetKeys()), func(pubkey []byte) bool { return !isLost(pubkey) })
	w.countLosses(loss{pod: was.GetPod(), pool: was.GetPool(), pubkeys: lost})
}

// loss is the keys of a pool that one command takes from a pod.
type loss struct {
	pod     *fsmpb.Pod
	pool    uint32
	pubkeys [][]byte
}

// lossesWithoutHolder returns what their former holders lose with these keys. It must be called
// before the command changes any allocation.
func (w keyTxn) lossesWithoutHolder(keys []*fsmpb.Key) (losses []loss) {
	places := make(map[string]int)
	for _, k := range keys {
		p := podNamed(k.GetFormerHolder())
		if p == nil || k.GetRetiredReason() != "" || IsUnplaced(k) || !w.awaitsFormerKey(p, k) {
			continue
		}
		id := string(lostKeysID(p, PoolID(k)))
		if _, has := places[id]; !has {
			places[id] = len(losses)
			losses = append(losses, loss{pod: p, pool: PoolID(k)})
		}
		l := &losses[places[id]]
		l.pubkeys = append(l.pubkeys, k.GetPubkey())
	}
	return losses
}

// awaitsFormerKey reports whether a pod would take its former key, or buy another in its place. It
// would not if the key is counted already, or if the pod has gone on with fewer or other keys.
func (w keyTxn) awaitsFormerKey(p *fsmpb.Pod, k *fsmpb.Key) bool {
	l := w.view().LostKeysOf(p, PoolID(k))
	a := w.allocation(p)
	switch {
	case isCounted(l, k):
		return false
	case a == nil:
		return true
	}
	return a.GetPool() == PoolID(k) && max(l.GetLeft(), w.request(p).GetKeys()) > count32(a.GetKeys())
}

func isCounted(l *fsmpb.LostKeys, k *fsmpb.Key) bool {
	isKey := func(pubkey []byte) bool { return bytes.Equal(pubkey, k.GetPubkey()) }
	return l.GetCount() > 0 && slices.ContainsFunc(l.GetPubkeys(), isKey)
}

// countLosses raises the counts of pods, and lowers their pending requests.
func (w keyTxn) countLosses(losses ...loss) {
	for _, lost := range losses {
		p := lost.pod
		n := count32(lost.pubkeys)
		if n == 0 || !w.follows(lostKeysAreNotBought) || w.view().othersPay(lost.pool) {
			continue
		}
		// Free former keys are not counted as left, because the pod may have given them up.
		kept := w.view().keysHeldInPool(p, lost.pool)
		old := w.view().LostKeysOf(p, lost.pool)
		l := &fsmpb.LostKeys{
			Pod:     &fsmpb.Pod{Namespace: p.GetNamespace(), Name: p.GetName()},
			Pool:    lost.pool,
			Count:   old.GetCount() + n,
			Left:    max(old.GetLeft(), kept+n) - n,
			Pubkeys: unionOfKeys(old.GetPubkeys(), lost.pubkeys),
			Fence:   w.nextFence(),
		}
		mustInsert(w.txn, tableLostKeys, l)
		if r := w.request(p); r != nil && r.GetPool() == lost.pool {
			w.lowerRequestTo(r, w.view().subtractLosses(l, r.GetKeys(), n))
		}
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
	if surplus == 0 {
		return
	}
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
func (w keyTxn) takeLostKeysAlong(p *fsmpb.Pod, from, pool uint32) {
	was := w.view().LostKeysOf(p, from)
	if was == nil || w.view().othersPay(pool) {
		return
	}
	// Keys that an earlier command has moved to the same pool are not lost there, as long as the pod
	// can still have them.
	stillLost := slices.DeleteFunc(slices.Clone(was.GetPubkeys()), func(pubkey []byte) bool {
		k := w.key(pubkey)
		isOwn := k.GetFormerHolder() == p.FullName() && k.GetReservedBy() == ""
		return isOwn && PoolID(k) == pool && needsNoOperator(k)
	})
	arrived := min(was.GetCount(), count32(was.GetPubkeys())-count32(stillLost))
	l := withFewerLosses(was, arrived, stillLost)
	// A running pod awaits the keys that arrived, so it can lose them again. A stopped pod may have
	// given them up, which would hide a later loss.
	if w.allocation(p) == nil {
		l.Left = was.GetLeft()
	}
	if l.GetCount() == 0 && l.GetLeft() == was.GetLeft() {
		return
	}
	l.Pool = pool
	l.Fence = w.nextFence()
	// Either of two counts can be the outdated one, so the pod gets what both allow.
	if other := w.view().LostKeysOf(p, pool); other.GetCount() > 0 {
		l.Count = max(l.GetCount(), other.GetCount())
		l.Left = min(l.GetLeft(), other.GetLeft())
		l.Pubkeys = unionOfKeys(l.GetPubkeys(), other.GetPubkeys())
	}
	mustInsert(w.txn, tableLostKeys, l)
}

// trackLosses runs before every write of a key. It notes the key's former holder, and lowers the
// count of the pod that has lost the key once it is back. The argument old is nil for a new key.
//
// A key is back only when it needs no further step by an operator. Otherwise the pod's request
// would wait for that step, with all its other validators down.
func (w keyTxn) trackLosses(old, k *fsmpb.Key) {
	if !w.follows(lostKeysAreNotBought) {
		return
	}
	if k.GetLowersLosses() || mayBeReturning(old, k) {
		losers := w.losersOf(k)
		k.LowersLosses = len(losers) > 0 && !needsNoOperator(k)
		if needsNoOperator(k) {
			w.uncount(k, losers)
		}
	}
	switch {
	case k.GetHolder() != nil, k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED:
		k.FormerHolder = ""
	case old.GetHolder() != nil:
		k.FormerHolder = old.GetHolder().FullName()
	}
}

func needsNoOperator(k *fsmpb.Key) bool {
	unconfirmed := IsQuarantinedWithoutPod(k) && k.GetProof() == nil
	depositMissing := k.GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING
	return k.GetRetiredReason() == "" && !k.GetPaused() && !unconfirmed && !depositMissing
}

// losersOf returns the counts of the key's pool that include the key.
func (w keyTxn) losersOf(k *fsmpb.Key) (losers []*fsmpb.LostKeys) {
	for l := range rows(w.txn, tableLostKeys, indexID, poolKey(PoolID(k))...) {
		if isCounted(l, k) {
			losers = append(losers, l)
		}
	}
	return losers
}

func (w keyTxn) uncount(k *fsmpb.Key, losers []*fsmpb.LostKeys) {
	isKey := func(pubkey []byte) bool { return bytes.Equal(pubkey, k.GetPubkey()) }
	for _, l := range losers {
		mustInsert(w.txn, tableLostKeys, withFewerLosses(l, 1, slices.DeleteFunc(slices.Clone(l.GetPubkeys()), isKey)))
		k.FormerHolder = l.GetPod().FullName()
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
	for l := range rowsFrom(c.view.txn, tableLostKeys, nil) {
		unknownPool := l.GetPool() != 0 && c.view.PoolByID(l.GetPool()) == nil
		if unknownPool || l.GetPod().GetUid() != "" || l.GetFence() == 0 || l.GetFence() > c.meta.GetFence() {
			c.failf("the lost keys of %v in pool %d have fence %d of %d",
				l.GetPod(), l.GetPool(), l.GetFence(), c.meta.GetFence())
		}
	}
}
