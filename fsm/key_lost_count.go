package fsm

import (
	"bytes"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file keeps the counts that key_lost.go subtracts, and uses its terms.
//
//  1. A pod loses a key that is retired, or moved to another pool, while the pod holds it.
//  2. It also loses a former key that it still awaits. A keystore, for one, is exported only after
//     a release.
//  3. A lost key that returns to the pool lowers the count once it is free and not paused. Any
//     earlier, and the pod would wait for it with all its other validators down. The key then is a
//     former key of that pod, and is lost again if another pod takes it while that pod runs.
//  4. A pod that moves to another pool with its keys takes its count along, because its manifest
//     will ask the new pool for as many keys as the old one.

// loss is the keys of a pool that one command takes from a pod.
type loss struct {
	pod     *fsmpb.Pod
	pool    uint32
	pubkeys [][]byte
}

// countLostKeys applies rule 1 to those of the keys for which isLost is true. The argument was is
// the allocation before they were retired or moved.
func (w keyTxn) countLostKeys(was *fsmpb.Allocation, pubkeys [][]byte, isLost func(pubkey []byte) bool) {
	lost := slices.DeleteFunc(slices.Clone(pubkeys), func(pubkey []byte) bool { return !isLost(pubkey) })
	w.countLosses(loss{pod: was.GetPod(), pool: was.GetPool(), pubkeys: lost})
}

// lossesWithoutHolder returns what their former holders lose with these keys, by rule 2. It must be
// called before the command changes any allocation.
func (w keyTxn) lossesWithoutHolder(keys []*fsmpb.Key) (losses []loss) {
	places := make(map[string]int)
	for _, k := range keys {
		p := podNamed(k.GetFormerHolder())
		if p == nil || k.GetRetiredReason() != "" || !w.awaitsFormerKey(p, k) {
			continue
		}
		id := string(podInPoolID(p, PoolID(k)))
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
	_, isListed := slices.BinarySearchFunc(l.GetPubkeys(), k.GetPubkey(), bytes.Compare)
	return l.GetCount() > 0 && isListed
}

// countLosses raises the counts of pods, and lowers their pending requests.
func (w keyTxn) countLosses(losses ...loss) {
	for _, lost := range losses {
		n := count32(lost.pubkeys)
		if n == 0 || !w.countsLossesIn(lost.pool) {
			continue
		}
		l := w.addLosses(lost.pod, lost.pool, n, lost.pubkeys)
		if r := w.request(lost.pod); r != nil && r.GetPool() == lost.pool {
			w.lowerRequestTo(r, w.view().subtractLosses(l, r.GetKeys(), n))
		}
	}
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
	if w.follows(lossesOnlyForbidPurchases) {
		w.grantIfReady(w.request(r.GetPod()))
	}
}

// trackKey runs before every write of a key, so that no way back can miss rule 3. It also notes the
// key's former holder. The argument old is nil for a new key.
func (w keyTxn) trackKey(old, k *fsmpb.Key) {
	if !w.follows(lossesOnlyForbidPurchases) {
		w.legacyTrackKey(old, k)
		return
	}
	noteFormerHolder(old, k)
	w.followReturn(old, k, isUnreservedFree(k))
}

func noteFormerHolder(old, k *fsmpb.Key) {
	switch {
	case k.GetHolder() != nil, k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED:
		k.FormerHolder = ""
	case old.GetHolder() != nil:
		k.FormerHolder = old.GetHolder().FullName()
	}
}

// followReturn marks a lost key that is on its way back, and lowers the counts once it is back.
func (w keyTxn) followReturn(old, k *fsmpb.Key, isBack bool) {
	if !k.GetLowersLosses() && !mayBeReturning(old, k) {
		return
	}
	k.LowersLosses = false
	isKey := func(pubkey []byte) bool { return bytes.Equal(pubkey, k.GetPubkey()) }
	for l := range rows(w.txn, tableLostKeys, indexID, poolKey(PoolID(k))...) {
		switch {
		case !isCounted(l, k):
		case isBack:
			w.putLostKeys(withFewerLosses(l, 1, slices.DeleteFunc(slices.Clone(l.GetPubkeys()), isKey)))
			k.FormerHolder = l.GetPod().FullName()
		default:
			k.LowersLosses = true
		}
	}
}

// countReturnedKeysAgain runs after a pod has been granted these keys, which are the rows from
// before. A running pod holds fewer keys than it has left only if keys have returned.
func (w keyTxn) countReturnedKeysAgain(taker *fsmpb.Pod, keys []*fsmpb.Key) {
	if !w.follows(lossesOnlyForbidPurchases) {
		return
	}
	for _, k := range keys {
		p := podNamed(k.GetFormerHolder())
		a := w.allocation(p)
		isOthers := a != nil && p.FullName() != taker.FullName()
		if isOthers && w.view().LostKeysOf(p, PoolID(k)).GetLeft() > count32(a.GetKeys()) {
			w.addLosses(p, PoolID(k), 1, [][]byte{k.GetPubkey()})
		}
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

// takeLostKeysAlong applies rule 4.
func (w keyTxn) takeLostKeysAlong(p *fsmpb.Pod, from, pool uint32) {
	was := w.view().LostKeysOf(p, from)
	if !w.countsLossesIn(pool) {
		return
	}
	isBack := isUnreservedFree
	if !w.follows(lossesOnlyForbidPurchases) {
		isBack = isUnreservedAndNeedsNoOperator
	}
	// Keys that an earlier command has moved to the same pool are not lost there, as long as the pod
	// can still have them.
	stillLost := slices.DeleteFunc(slices.Clone(was.GetPubkeys()), func(pubkey []byte) bool {
		k := w.key(pubkey)
		return k.GetFormerHolder() == p.FullName() && PoolID(k) == pool && isBack(k)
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
	w.mergeLostKeys(l)
}

// mergeLostKeys stores a count. If the pod has one already, either can be the outdated one, so the
// pod gets what both allow.
func (w keyTxn) mergeLostKeys(l *fsmpb.LostKeys) {
	l.Fence = w.nextFence()
	if other := w.view().LostKeysOf(l.GetPod(), l.GetPool()); other.GetCount() > 0 {
		l.Count = max(l.GetCount(), other.GetCount())
		l.Left = min(l.GetLeft(), other.GetLeft())
		l.Pubkeys = unionOfKeys(l.GetPubkeys(), other.GetPubkeys())
	}
	w.putLostKeys(l)
}
