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
	fsmpb.KeyState_KEY_STATE_OFFERED:    {State: wire.HealthStateWaiting, Reason: "It waits for another party's deposit."},
	fsmpb.KeyState_KEY_STATE_FREE:       {State: wire.HealthStateIdle, Reason: "It is free: no pod has it."},
	fsmpb.KeyState_KEY_STATE_RESTING:    {State: wire.HealthStateIdle, Reason: "It is in quarantine."},
	fsmpb.KeyState_KEY_STATE_RETIRED:    {State: wire.HealthStateIdle, Reason: "It is retired."},
}

func (j *judge) key(k *fsmpb.Key) wire.Health {
	items := slices.Clone(j.byObject.ofKey[string(k.GetPubkey())])
	// The snapshot's item can be outdated, or summed up with others.
	items = slices.DeleteFunc(items, func(it *item) bool { return strings.HasPrefix(it.object, "key ") })
	if p := j.view.Pause(fsm.KeyTarget(k.GetPubkey())); p != nil && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		items = append(items, new(keyPauseItem(p, k)))
	}
	if own, isUnused := unusedKeys[k.GetState()]; isUnused {
		return j.conclude(own, append(items, j.aroundUnusedKey(k)...))
	}
	var u *user
	var pause *fsmpb.Pause
	if k.GetState() == held {
		h := shares.Allocated(j.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName()))
		u = j.userOf(h)
		pause = j.pauseOf(h)
	} else {
		u, pause = j.sharedUser(j.view.PoolByID(fsm.PoolID(k)))
	}
	j.narrowToKey(u, k)
	r := j.resultOf(k, u)
	if r.pause == nil {
		r = r.pausedBy(pause)
	}
	if pause != nil {
		items = append(items, new(widePauseItem(pause)))
	}
	return j.conclude(j.byResults(r), slices.Concat(items, j.aroundKey(k, u, r), j.ofSigner(r)))
}

// narrowToKey replaces the results of a pod or pool that misses duties with those of one key, if the
// leader knows them.
func (j *judge) narrowToKey(u *user, k *fsmpb.Key) {
	if !j.asksLeader || u.onChain.Failing == 0 {
		return
	}
	const lastTwo = 0b11
	d := j.service.keyOnChain(k)
	isNew := j.isRecent(later(u.since, j.lastPaused.of(fsm.KeyTarget(k.GetPubkey()))))
	switch {
	case d.Epoch < j.chain.Epoch:
	case d.Attested&1 != 0:
		u.onChain = beacon.Group{Counts: beacon.Counts{Attested: 1}}
		u.isOfKey = true
	case d.Missed&lastTwo == lastTwo && !isNew:
		u.onChain = beacon.Group{Failing: 1, Why: u.onChain.Why}
		u.isOfKey = true
	}
}

func (j *judge) aroundUnusedKey(k *fsmpb.Key) []*item {
	pool := j.view.PoolOf(k)
	switch {
	case fsm.IsContradicted(k):
		return []*item{new(contradictedItem(pool, []*fsmpb.Key{k}))}
	case k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && strings.HasPrefix(k.GetValidatorStatus(), "active"):
		return j.byObject.aboutPool(pool, attention.KeysIdle, attention.PoolStopped)
	case k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING && k.GetHolder() != nil:
		isOther := func(it *item) bool { return it.kind != attention.QuarantineUnproven }
		return slices.DeleteFunc(j.byObject.aboutPod(k.GetHolder()), isOther)
	}
	return nil
}

// aroundKey returns the items about a key's pod or pool that can be about the key.
func (j *judge) aroundKey(k *fsmpb.Key, u *user, r results) []*item {
	pool := j.view.PoolOf(k)
	var items []*item
	if k.GetState() == held {
		items = j.byObject.aboutPod(k.GetHolder())
	} else {
		items = j.byObject.aboutPool(pool, attention.DutiesMissed, attention.VotesWrong)
	}
	if r.count[notActive]+r.count[hasExited] > 0 {
		return slices.DeleteFunc(items, func(it *item) bool { return it.kind == attention.DutiesMissed && it.reason != reasonSync })
	}
	items = append(items, j.byObject.aboutPool(pool, attention.PoolStopped)...)
	if j.sourceWait.counts[pool].waiting > 0 && r.count[attests] == 0 {
		items = append(items, j.byObject.aboutPool(pool, attention.SourceNotJustified)...)
	}
	if k.GetState() != held {
		items = append(items, j.aboutCopies(k)...)
	}
	// A key that has just attested is not among those that miss duties, unless signing is not enough.
	isCleared := u.remote && j.at.Sub(r.lastSigned) < silentEpochs*j.epoch && u.onChain.Why != beacon.WhyLate
	if u.isOfKey {
		isCleared = r.count[attests] > 0
	}
	return slices.DeleteFunc(items, func(it *item) bool {
		missesAttestations := it.kind == attention.DutiesMissed && it.reason != reasonSync
		return (missesAttestations && isCleared) || it.kind == attention.PodWaiting
	})
}

// aboutCopies returns the pool's items about too few working pods, if the key has too few.
func (j *judge) aboutCopies(k *fsmpb.Key) []*item {
	pool := j.view.PoolOf(k)
	items := j.byObject.aboutPool(pool, attention.KeysUnserved, attention.KeysLackCopies)
	if len(items) == 0 {
		return nil
	}
	var working uint32
	for _, p := range j.service.shares.PodsOf(k) {
		if slices.ContainsFunc(j.coverage(), func(c shares.Coverage) bool { return c.Pool == pool && c.Working[p.GetUid()] }) {
			working++
		}
	}
	return slices.DeleteFunc(items, func(it *item) bool {
		if it.kind == attention.KeysUnserved {
			return working > 0
		}
		return working >= j.view.Pool(pool).GetSettings().GetCopies()
	})
}
