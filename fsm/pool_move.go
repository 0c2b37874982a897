package fsm

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// moveKeys moves keys to another pool. If one key is refused, none is moved.
func (w poolTxn) moveKeys(c *fsmpb.MoveKeys) Result {
	keys, pool, refusal := w.checkMoves(c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	w.move(keys, pool, func(*fsmpb.Pod) bool { return true })
	return Result{}
}

// checkMoves validates a MoveKeys command. It returns the keys that still have to move, and the
// destination pool. That pool is nil for [DefaultPool].
func (w poolTxn) checkMoves(c *fsmpb.MoveKeys) ([]*fsmpb.Key, *fsmpb.Pool, *Refusal) {
	pool, refusal := w.requirePool(c.GetPool())
	if refusal != nil {
		return nil, nil, refusal
	}
	var keys []*fsmpb.Key
	seen := make(map[string]bool)
	for _, pubkey := range c.GetPubkeys() {
		k := w.key(pubkey)
		alreadyInPool := k != nil && PoolID(k) == pool.GetId()
		if alreadyInPool || seen[string(pubkey)] {
			continue
		}
		if refusal := cmp.Or(w.checkMove(k, pubkey), w.checkNewPool(k, pool)); refusal != nil {
			return nil, nil, refusal
		}
		seen[string(pubkey)] = true
		keys = append(keys, k)
	}
	return keys, pool, nil
}

// MoveEffects describes the side effects of moving keys to another pool.
type MoveEffects struct {
	// Losses has the number of keys that each pod loses, by "namespace/name".
	Losses map[string]int
	// Shared has the number of keys that each shared pool loses, by the pool's name.
	Shared map[string]int
	// Unpaused has the number of keys that leave each paused pool, by the pool's name.
	Unpaused map[string]int
}

// ForeseeMove returns what the command would do, or its refusal.
func (v *View) ForeseeMove(c *fsmpb.MoveKeys) (MoveEffects, *Refusal) {
	w := &entryTxn{txn: v.txn, meta: v.Meta()}
	keys, pool, refusal := w.pools().checkMoves(c)
	moving := keySet(keys)
	effects := MoveEffects{Losses: map[string]int{}, Shared: map[string]int{}, Unpaused: map[string]int{}}
	follows := make(map[string]bool)
	for _, p := range holdersOf(keys) {
		follows[p.FullName()] = w.pools().movesWithKeys(w.allocation(p), moving, pool)
	}
	for _, k := range keys {
		if h := k.GetHolder(); h != nil && !follows[h.FullName()] {
			effects.Losses[h.FullName()]++
		}
		if k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED {
			effects.Shared[v.PoolOf(k)]++
		}
		if v.Pause(PoolTarget(v.PoolOf(k))) != nil {
			effects.Unpaused[v.PoolOf(k)]++
		}
	}
	return effects, refusal
}

// move puts keys into another pool. A pod that uses these keys through the remote signer loses
// them, unless the pod moves to the new pool too. It does so if both mayFollow and movesWithKeys
// allow it.
//
// Keys cannot be taken away from a pod that has them as keystores. They stay in its allocation
// until the pod is proven to have stopped. This case arises only during a restore.
func (w poolTxn) move(keys []*fsmpb.Key, pool *fsmpb.Pool, mayFollow func(*fsmpb.Pod) bool) {
	losses := w.keys().lossesWithoutHolder(keys)
	var freed []*fsmpb.Key
	for _, old := range keys {
		w.recordMove(old, pool.GetId())
		k := copyKey(w.key(old.GetPubkey()))
		w.enterPool(k, pool.GetId(), w.poolsThatCount(k))
		w.putKey(k)
		if k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED {
			k = copyKey(k)
			k.FreeAtMs = 0
			freed = append(freed, k)
		}
	}
	moving := keySet(keys)
	for _, p := range holdersOf(keys) {
		was := w.allocation(p)
		a := copyAllocation(was)
		switch {
		case !a.GetRemote():
		case mayFollow(p) && w.movesWithKeys(a, moving, pool):
			a.Pool = pool.GetId()
			a.Fence = w.nextFence()
			a.SinceWallMs = w.cmd.GetWallMs()
			mustInsert(w.txn, tableAllocations, a)
			w.keys().takeLostKeysAlong(p, was.GetPool(), pool.GetId())
		default:
			freed = append(freed, w.takeKeysFromPod(a, moving)...)
		}
		if was.GetPool() != pool.GetId() {
			w.keys().countLostKeys(was, was.GetKeys(), func(pubkey []byte) bool { return moving[string(pubkey)] })
		}
	}
	for _, l := range losses {
		if w.allocation(l.pod) == nil {
			w.keys().takeLostKeysAlong(l.pod, l.pool, pool.GetId())
		}
	}
	w.keys().countLosses(losses...)
	w.keys().free(freed)
	w.keys().endQuarantinesWithoutPod()
}

// movesWithKeys reports whether a pod changes its pool together with its keys. That happens if all
// of the pod's keys move, the new pool allows the pod's namespace, and the pod has not joined a
// shared pool.
func (w poolTxn) movesWithKeys(a *fsmpb.Allocation, moving map[string]bool, pool *fsmpb.Pool) bool {
	someStay := slices.ContainsFunc(a.GetKeys(), func(pubkey []byte) bool { return !moving[string(pubkey)] })
	allowed := pool == nil || AllowsNamespace(pool, a.GetPod().GetNamespace())
	return !someStay && allowed && w.view().PoolPod(a.GetPod()) == nil
}

func keySet(keys []*fsmpb.Key) map[string]bool {
	set := make(map[string]bool, len(keys))
	for _, k := range keys {
		set[string(k.GetPubkey())] = true
	}
	return set
}

func holdersOf(keys []*fsmpb.Key) []*fsmpb.Pod {
	var holders []*fsmpb.Pod
	seen := make(map[string]bool)
	for _, k := range keys {
		if h := k.GetHolder(); h != nil && !seen[h.FullName()] {
			seen[h.FullName()] = true
			holders = append(holders, h)
		}
	}
	return holders
}

// enterPool puts an existing key into a pool. The pool's count grows by one, unless the pool is
// listed in counting, the result of [poolTxn.poolsThatCount]. The caller stores the key.
func (w poolTxn) enterPool(k *fsmpb.Key, pool uint32, counting []uint32) {
	if PoolID(k) != pool && w.follows(movesAreOrdered) {
		others := slices.DeleteFunc(slices.Clone(counting), func(id uint32) bool { return id == pool })
		mustInsert(w.txn, tableLastMoves, &fsmpb.LastMove{
			Pubkey:      k.GetPubkey(),
			Fence:       w.nextFence(),
			FormerPools: others,
		})
	}
	setPool(k, pool)
	added := 1
	if slices.Contains(counting, pool) {
		added = 0
	}
	w.addToPoolCount(pool, added)
}

// poolsThatCount returns the pools whose counts are known to include the key. When in doubt, a key
// is counted again, because only a count that is too low causes a payment.
func (w poolTxn) poolsThatCount(k *fsmpb.Key) []uint32 {
	hasStake := w.deposit(k.GetPubkey()) != nil || IsImportedOrAdopted(k) || IsOfferedIndex(k)
	if !w.follows(returnedKeysCountOnce) || !hasStake || k.GetRetiredReason() == RetiredCanceled {
		return nil
	}
	return append(slices.Clone(w.lastMove(k).GetFormerPools()), PoolID(k))
}

func (w poolTxn) lastMove(k *fsmpb.Key) *fsmpb.LastMove {
	return rowByID(w.txn, tableLastMoves, k.GetPubkey())
}

// checkNewPool refuses a move from a pool that bans keystores to one that allows them. It also
// refuses to move a key that awaits another party's deposit, if the key's deposit data has
// different withdrawal credentials than the new pool.
func (w poolTxn) checkNewPool(k *fsmpb.Key, pool *fsmpb.Pool) *Refusal {
	if !w.follows(poolsKeepTheirPromises) {
		return nil
	}
	name := cmp.Or(pool.GetName(), DefaultPool)
	from := poolByID(w.txn, PoolID(k))
	if from.GetSettings().GetNoKeystores() && !pool.GetSettings().GetNoKeystores() {
		return refuseMoveAllowsKeystores(hexName(k.GetPubkey()), from.GetName(), name)
	}
	// The deposit data of a retired key is still valid, and a deposit brings the key back.
	stillPayable := w.follows(depositDataPaysThePool) && awaitsDeposit(k)
	paysOtherOwner := stillPayable && !hasPoolCredentials(w.view().TermsOf(k).GetCredentials(), pool)
	if paysOtherOwner || w.view().OfferDiffers(k, pool) {
		return refuseOfferedToOther(hexName(k.GetPubkey()), w.view().TermsOf(k).GetCredentials(), name)
	}
	return nil
}

func (w poolTxn) checkMove(k *fsmpb.Key, pubkey []byte) *Refusal {
	switch h := k.GetHolder(); {
	case k == nil:
		return refuseKeyUnknown(hexName(pubkey))
	case isGenerated(k), k.GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING:
		return refuseKeyNotDeposited(hexName(pubkey))
	case k.GetReservedBy() != "":
		return refuseKeyRequested(hexName(pubkey), k.GetReservedBy())
	case k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED:
		return w.refuseUnfinishedWait(k)
	case h == nil:
		return nil
	case k.GetState() != fsmpb.KeyState_KEY_STATE_HELD || !w.allocation(h).GetRemote():
		return w.keys().refuseInUse(k)
	case w.request(h) != nil:
		return refuseKeyRequested(hexName(pubkey), h.FullName())
	}
	return w.refuseUnfinishedWait(k)
}

// refuseUnfinishedWait refuses to reassign a key before the end of its last quarantine period
// (FreeAtMs). Even a key that is in use can have time left, if its current pods were allowed to
// skip the wait. That exemption does not extend to other pods.
func (w poolTxn) refuseUnfinishedWait(k *fsmpb.Key) *Refusal {
	if k.GetFreeAtMs() > w.meta.GetClusterTimeMs() {
		return refuseKeyInQuarantine(hexName(k.GetPubkey()))
	}
	return nil
}

// takeKeysFromPod removes keys from the allocation of a pod that uses the remote signer. The caller
// must pass the returned keys to [keyTxn.free].
func (w poolTxn) takeKeysFromPod(a *fsmpb.Allocation, removed map[string]bool) (keys []*fsmpb.Key) {
	for _, pubkey := range a.GetKeys() {
		if removed[string(pubkey)] {
			k := copyKey(w.key(pubkey))
			k.Holder = nil
			k.ProofFence = k.GetFence()
			k.FreeAtMs = 0
			k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
			keys = append(keys, k)
		}
	}
	w.keys().recordRemoval(auditaction.AllocationFree, a, w.keys().removeFromAllocation(a.GetPod(), removed))
	return keys
}

// shrink handles a pod that now asks for fewer keys. It takes back keys from the end of the pod's
// allocation.
func (w poolTxn) shrink(c keyRequest) *Refusal {
	a := filterByUID(c.GetPod().GetUid(), w.allocation(c.GetPod()))
	if a.GetState() != fsmpb.AllocationState_ALLOCATION_STATE_HELD || count32(a.GetKeys()) <= c.GetKeys() {
		if !w.follows(latestRequestCounts) {
			w.lowerRequest(c, count32(a.GetKeys()))
		}
		return nil
	}
	removed := make(map[string]bool)
	for _, pubkey := range a.GetKeys()[c.GetKeys():] {
		k := w.key(pubkey)
		if k.GetReservedBy() != "" {
			return refuseKeyRequested(hexName(pubkey), k.GetReservedBy())
		}
		if refusal := w.refuseUnfinishedWait(k); refusal != nil {
			return refusal
		}
		removed[string(pubkey)] = true
	}
	if r := filterByUID(c.GetPod().GetUid(), w.request(c.GetPod())); r != nil {
		w.keys().withdrawRequest(r)
	}
	w.keys().free(w.takeKeysFromPod(a, removed))
	return nil
}
