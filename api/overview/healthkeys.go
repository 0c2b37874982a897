package overview

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// unusedKeys has the health of the keys that no pod may use.
var unusedKeys = map[fsmpb.KeyState]wire.Health{
	fsmpb.KeyState_KEY_STATE_GENERATED:  {State: wire.HealthStateWaiting, Reason: "It waits for its deposit."},
	fsmpb.KeyState_KEY_STATE_DEPOSITING: {State: wire.HealthStateWaiting, Reason: "Its deposit is not finalized yet."},
	fsmpb.KeyState_KEY_STATE_OFFERED: {
		State:  wire.HealthStateWaiting,
		Reason: "It waits for another party's deposit.",
	},
	fsmpb.KeyState_KEY_STATE_FREE:    {State: wire.HealthStateIdle, Reason: "It is free: no pod has it."},
	fsmpb.KeyState_KEY_STATE_RESTING: {State: wire.HealthStateIdle, Reason: "It is in quarantine."},
	fsmpb.KeyState_KEY_STATE_RETIRED: {State: wire.HealthStateIdle, Reason: "It is retired."},
}

func (e *healthEvaluator) keyHealth(k *fsmpb.Key) wire.Health {
	items := slices.Clone(e.itemsByObject.ofKey[string(k.GetPubkey())])
	// Rebuild the item about the key's pause from the current state. The overview's item can be
	// outdated, or summed up with others.
	items = slices.DeleteFunc(items, func(it *item) bool { return strings.HasPrefix(it.object, "key ") })
	if p := e.view.Pause(fsm.KeyTarget(k.GetPubkey())); p != nil && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		items = append(items, new(keyPauseItem(p, k)))
	}
	if own, isUnused := unusedKeys[k.GetState()]; isUnused {
		return e.worsenByItems(own, append(items, e.itemsAffectingUnusedKey(k)...))
	}
	var u *keyUser
	var pause *fsmpb.Pause
	if k.GetState() == keyStateHeld {
		h := shares.Allocated(e.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName()))
		u = e.keyUserOf(h)
		pause = e.pauseOf(h)
	} else {
		u, pause = e.sharedPoolUser(e.view.PoolByID(fsm.PoolID(k)))
	}
	e.narrowToKey(u, k)
	r := e.resultOf(k, u)
	if r.pause == nil {
		r = r.pausedBy(pause)
	}
	if pause != nil {
		items = append(items, new(widePauseItem(pause)))
	}
	h := e.worsenByItems(e.healthFromResults(r),
		slices.Concat(items, e.itemsAffectingKey(k, u, r), e.signerOutageItems(r)))
	h.MissingKeys = nil
	return h
}

// dutiesOfKey returns one key's part of a group that misses duties. The result known is false, and
// the whole group is returned, if the summary does not say whether the key is failing.
func dutiesOfKey(g beacon.Group, k *fsmpb.Key) (_ beacon.Group, known bool) {
	if g.Failing == 0 || g.Attested == 0 || k.GetValidatorStatus() == "" {
		return g, false
	}
	switch own, isKnown := g.Missing.Find(k.GetValidatorIndex()); {
	case !isKnown:
		return g, false
	case own.IsFailing:
		return beacon.Group{Failing: 1, Why: g.Why}, true
	}
	return beacon.Group{Counts: beacon.Counts{Attested: 1}}, true
}

// narrowToKey replaces the results of a pod or pool that misses duties with the results of the
// single key, if the summary has them or the leader knows them.
func (e *healthEvaluator) narrowToKey(u *keyUser, k *fsmpb.Key) {
	u.onChain, u.isSingleKey = dutiesOfKey(u.onChain, k)
	if u.isSingleKey || !e.asksLeader || u.onChain.Failing == 0 {
		return
	}
	const lastTwo = 0b11
	d := e.service.keyOnChain(k)
	isNew := e.isRecent(laterOf(u.since, e.lastPaused.lastPauseOf(fsm.KeyTarget(k.GetPubkey()))))
	switch {
	case d.Epoch < e.chain.Epoch:
	case d.Attested&1 != 0:
		u.onChain = beacon.Group{Counts: beacon.Counts{Attested: 1}}
		u.isSingleKey = true
	case d.Missed&lastTwo == lastTwo && !isNew:
		u.onChain = beacon.Group{Failing: 1, Why: u.onChain.Why}
		u.isSingleKey = true
	}
}

func (e *healthEvaluator) itemsAffectingUnusedKey(k *fsmpb.Key) []*item {
	pool := e.view.PoolOf(k)
	switch {
	case fsm.IsContradicted(k):
		return []*item{new(signedInQuarantineItem(pool, []*fsmpb.Key{k}))}
	case k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && strings.HasPrefix(k.GetValidatorStatus(), "active"):
		return e.itemsByObject.aboutPool(pool, attention.KeysIdle, attention.PoolStopped)
	case k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING && k.GetHolder() != nil:
		isOther := func(it *item) bool { return it.kind != attention.QuarantineUnproven }
		return slices.DeleteFunc(e.itemsByObject.aboutPod(k.GetHolder()), isOther)
	}
	return nil
}

// itemsAffectingKey returns the items about a key's pod or pool that may affect the key.
func (e *healthEvaluator) itemsAffectingKey(k *fsmpb.Key, u *keyUser, r keyResults) []*item {
	pool := e.view.PoolOf(k)
	var items []*item
	if k.GetState() == keyStateHeld {
		items = e.itemsByObject.aboutPod(k.GetHolder())
	} else {
		items = e.itemsByObject.aboutPool(pool, attention.DutiesMissed, attention.VotesWrong)
	}
	if r.count[outcomeNotActive]+r.count[outcomeExited] > 0 {
		return slices.DeleteFunc(items, func(it *item) bool {
			return it.kind == attention.DutiesMissed && it.reason != reasonSync
		})
	}
	items = append(items, e.itemsByObject.aboutPool(pool, attention.PoolStopped)...)
	if e.sourceWait.counts[pool].waiting > 0 && r.count[outcomeAttesting] == 0 {
		items = append(items, e.itemsByObject.aboutPool(pool, attention.SourceNotJustified)...)
	}
	if k.GetState() != keyStateHeld {
		items = append(items, e.lackingCopiesItems(k)...)
	}
	// A key that has just signed an attestation is not one of the keys that miss duties, unless
	// signed attestations reach the chain late or not at all.
	isCleared := u.remote && e.at.Sub(r.lastSigned) < silentEpochs*e.epoch && u.onChain.Why != beacon.WhyLate
	if u.isSingleKey {
		isCleared = r.count[outcomeAttesting] > 0
	}
	return slices.DeleteFunc(items, func(it *item) bool {
		missesAttestations := it.kind == attention.DutiesMissed && it.reason != reasonSync
		return (missesAttestations && isCleared) || it.kind == attention.PodWaiting
	})
}

// lackingCopiesItems returns the pool's items about too few working pods, if the key has too few.
func (e *healthEvaluator) lackingCopiesItems(k *fsmpb.Key) []*item {
	pool := e.view.PoolOf(k)
	items := e.itemsByObject.aboutPool(pool, attention.KeysUnserved, attention.KeysLackCopies)
	if len(items) == 0 {
		return nil
	}
	var working uint32
	for _, p := range e.service.shares.PodsOf(k) {
		hasWorkingPod := func(c shares.Coverage) bool { return c.Pool == pool && c.Working[p.GetUid()] }
		if slices.ContainsFunc(e.coverage(), hasWorkingPod) {
			working++
		}
	}
	return slices.DeleteFunc(items, func(it *item) bool {
		if it.kind == attention.KeysUnserved {
			return working > 0
		}
		return working >= e.view.Pool(pool).GetSettings().GetCopies()
	})
}
