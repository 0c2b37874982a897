package fsm

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// moveKeys moves keys to another pool, all or none. Keys with the remote signer leave their pod, unless all its keys move to a pool
// that it may use. Its value is nil.
func (w *entryTxn) moveKeys(c *fsmpb.MoveKeys) Result {
	pool, no := w.requirePool(c.GetPool())
	if no != nil {
		return Result{Refusal: no}
	}
	var keys []*fsmpb.Key
	var holders []*fsmpb.Pod
	moving := make(map[string]bool)
	for _, pubkey := range c.GetPubkeys() {
		k := w.key(pubkey)
		if k != nil && PoolID(k) == pool.GetId() || moving[string(pubkey)] {
			continue
		}
		if no := w.checkMove(k, pubkey); no != nil {
			return Result{Refusal: no}
		}
		keys = append(keys, k)
		moving[string(pubkey)] = true
		if k.GetHolder() != nil {
			holders = addPod(holders, k.GetHolder())
		}
	}
	var freed []*fsmpb.Key
	for _, k := range keys {
		w.record("key.move", hexName(k.GetPubkey()), (&View{txn: w.txn}).PoolOf(k)+" to "+cmp.Or(pool.GetName(), DefaultPool))
		k = copyKey(k)
		setPool(k, pool.GetId())
		w.putKey(k)
		w.count(pool.GetId(), 1)
		if k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED {
			freed = append(freed, copyKey(k))
		}
	}
	for _, p := range holders {
		a := copyAllocation(w.allocation(p))
		stays := slices.ContainsFunc(a.GetKeys(), func(pubkey []byte) bool { return !moving[string(pubkey)] })
		if stays || pool != nil && !AllowsNamespace(pool, p.GetNamespace()) || (&View{txn: w.txn}).PoolPod(p) != nil {
			freed = append(freed, w.takeBack(a, moving)...)
			continue
		}
		a.Fence = w.nextFence()
		a.Pool = pool.GetId()
		a.SinceWallMs = w.cmd.GetWallMs()
		mustInsert(w.txn, tableAllocations, a)
	}
	w.free(freed)
	w.endQuarantinesWithoutPod()
	return Result{}
}

func (w *entryTxn) checkMove(k *fsmpb.Key, pubkey []byte) *Refusal {
	switch h := k.GetHolder(); {
	case k == nil:
		return refuseKeyUnknown(hexName(pubkey))
	case isSpare(k), k.GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING:
		return refuseKeyNotDeposited(hexName(pubkey))
	case k.GetReservedBy() != "":
		return refuseKeyRequested(hexName(pubkey), k.GetReservedBy())
	case h == nil:
		return nil
	case k.GetState() != fsmpb.KeyState_KEY_STATE_HELD || !w.allocation(h).GetRemote():
		return w.refuseInUse(k)
	case w.request(h) != nil:
		return refuseKeyRequested(hexName(pubkey), podName(h))
	}
	return w.refuseSpared(k)
}

// refuseSpared refuses a key whose holder got it before the end of a quarantine, which others still have to wait for.
func (w *entryTxn) refuseSpared(k *fsmpb.Key) *Refusal {
	if k.GetFreeAtMs() > w.meta.GetClusterTimeMs() {
		return refuseKeyInQuarantine(hexName(k.GetPubkey()))
	}
	return nil
}

// takeBack removes keys from an allocation with the remote signer, and returns them for [entryTxn.free].
func (w *entryTxn) takeBack(a *fsmpb.Allocation, gone map[string]bool) (keys []*fsmpb.Key) {
	for _, pubkey := range a.GetKeys() {
		if gone[string(pubkey)] {
			k := copyKey(w.key(pubkey))
			k.Holder = nil
			k.ProofFence = k.GetFence()
			k.FreeAtMs = 0
			k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
			keys = append(keys, k)
		}
	}
	w.dropHeld(a.GetPod(), gone)
	w.record("allocation.free", podName(a.GetPod()), plural(len(keys), "key")+w.holderText(a))
	return keys
}

// shrink takes the last keys of a pod back, if it has more than it asks for, and lowers its pending request.
func (w *entryTxn) shrink(c keyRequest) *Refusal {
	a := ifOf(c.GetPod().GetUid(), w.allocation(c.GetPod()))
	if a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_HELD || size(a.GetKeys()) <= c.GetKeys() {
		w.lowerRequest(c, size(a.GetKeys()))
		return nil
	}
	gone := make(map[string]bool)
	for _, pubkey := range a.GetKeys()[c.GetKeys():] {
		k := w.key(pubkey)
		if k.GetReservedBy() != "" {
			return refuseKeyRequested(hexName(pubkey), k.GetReservedBy())
		}
		if no := w.refuseSpared(k); no != nil {
			return no
		}
		gone[string(pubkey)] = true
	}
	if r := ifOf(c.GetPod().GetUid(), w.request(c.GetPod())); r != nil {
		w.withdraw(r)
	}
	w.free(w.takeBack(a, gone))
	return nil
}

// lowerRequest keeps the cluster from paying for keys that the pod no longer asks for.
func (w *entryTxn) lowerRequest(c keyRequest, has uint32) {
	switch r := ifOf(c.GetPod().GetUid(), w.request(c.GetPod())); {
	case r.GetKeys() <= c.GetKeys():
	case has == c.GetKeys():
		w.withdraw(r)
	default:
		r = copyRequest(r)
		r.Want = c.GetKeys() - has
		r.Keys = c.GetKeys()
		mustInsert(w.txn, tableRequests, r)
		w.touch(r.GetPool())
		w.trim(r)
		w.record("allocation.request", podName(c.GetPod()), plural(int(c.GetKeys()), "key")+", UID "+c.GetPod().GetUid())
		w.grantIfReady(w.request(c.GetPod()))
		w.assignKeys()
	}
}
