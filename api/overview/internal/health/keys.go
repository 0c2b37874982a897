package health

import (
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// unusedKeys has the health of the keys that no pod may use.
var unusedKeys = map[fsmpb.KeyState]wire.Health{
	fsmpb.KeyState_KEY_STATE_GENERATED:  {State: wire.HealthStateWaiting, Reason: "It is waiting for its deposit."},
	fsmpb.KeyState_KEY_STATE_DEPOSITING: {State: wire.HealthStateWaiting, Reason: "Its deposit is not finalized yet."},
	fsmpb.KeyState_KEY_STATE_OFFERED: {
		State:  wire.HealthStateWaiting,
		Reason: "It is waiting for another party's deposit.",
	},
	fsmpb.KeyState_KEY_STATE_FREE:    {State: wire.HealthStateIdle, Reason: "It is free: no pod has it."},
	fsmpb.KeyState_KEY_STATE_RESTING: {State: wire.HealthStateIdle, Reason: "It is in quarantine."},
	fsmpb.KeyState_KEY_STATE_RETIRED: {State: wire.HealthStateIdle, Reason: "It is retired."},
}

func (e *Evaluator) keyObjects(pubkey []byte) []grid.Object {
	k := e.View.Key(pubkey)
	if k == nil || !e.listsKey(k) {
		return nil
	}
	o := wire.ObjectHealth{
		Kind: wire.ObjectKindKey, Name: httpserver.Hex(pubkey), Keys: 1, Health: e.KeyHealth(k),
		Pool:   httpserver.PoolName(e.View.PoolOf(k)),
		Shared: k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED,
	}
	o.LastSigned = e.signedAt(e.LastAttested(pubkey), e.sources.Epochs.KeyAttestedAt(k))
	judged := grid.Object{ObjectHealth: o}
	if e.grid != nil {
		e.worsenByCells(&judged, e.grid.CellsOfKey(e.caller, k))
	}
	return []grid.Object{judged}
}

// listsKey reports whether the caller may list the key, by the same rule as
// [httpserver.Call.Lists].
func (e *Evaluator) listsKey(k *fsmpb.Key) bool {
	if e.caller.SeesKey(k) {
		return true
	}
	return e.caller.InPool(e.View.PoolOf(k)) && slices.ContainsFunc(e.sources.Shares.PodsOf(k), e.seesPod)
}

func (e *Evaluator) seesPod(p *fsmpb.Pod) bool {
	return e.caller.Sees(p.GetNamespace(), p.GetName())
}

// KeyHealth returns the health of a key. It reads no other key.
func (e *Evaluator) KeyHealth(k *fsmpb.Key) wire.Health {
	items := slices.Clone(e.items.OfKey[string(k.GetPubkey())])
	// Rebuild the item about the key's pause from the current state. The listed item can be
	// outdated, or summed up with others.
	items = slices.DeleteFunc(items, func(it *checks.Item) bool { return it.Reason == checks.ReasonPause })
	if p := e.View.Pause(fsm.KeyTarget(k.GetPubkey())); p != nil && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		items = append(items, new(checks.KeyPauseItem(p, k)))
	}
	if own, isUnused := unusedKeys[k.GetState()]; isUnused {
		return e.worsenByItems(own, append(items, e.itemsAffectingUnusedKey(k)...))
	}
	u := e.UserOfKey(k)
	e.narrowToKey(u, k)
	r := e.ResultOf(k, u)
	if r.Pause == nil {
		r = r.PausedBy(u.Pause)
	}
	if u.Pause != nil {
		items = append(items, new(checks.WidePauseItem(u.Pause)))
	}
	h := e.worsenByItems(e.healthFromResults(r),
		slices.Concat(items, e.itemsAffectingKey(k, u, r), e.signerOutageItems(r)))
	h.MissingKeys = nil
	return h
}

// narrowToKey replaces the results of a pod or pool that misses duties with the results of the
// single key, if the summary has them or the leader knows them.
func (e *Evaluator) narrowToKey(u *duty.User, k *fsmpb.Key) {
	u.OnChain, u.IsSingleKey = duty.DutiesOfKey(u.OnChain, k)
	if u.IsSingleKey || !e.asksLeader || u.OnChain.Failing == 0 {
		return
	}
	const lastTwo = 0b11
	d := e.sources.KeyOnChain(k)
	switch {
	case d.Epoch < e.Chain.Epoch:
	case d.Attested&1 != 0:
		u.OnChain = duty.Group{Counts: duty.Counts{Attested: 1}}
		u.IsSingleKey = true
	case d.Missed&lastTwo == lastTwo && !e.IsKeyStarting(k, u):
		u.OnChain = duty.Group{Failing: 1, Why: u.OnChain.Why}
		u.IsSingleKey = true
	}
}

func (e *Evaluator) itemsAffectingUnusedKey(k *fsmpb.Key) []*checks.Item {
	pool := e.View.PoolOf(k)
	switch {
	case fsm.IsContradicted(k):
		return []*checks.Item{new(checks.SignedInQuarantineItem(pool, []*fsmpb.Key{k}))}
	case k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && duty.OfKey(e.View, k.GetPubkey()).IsActive():
		return e.items.AboutPool(pool, checks.KeysIdle, checks.PoolStopped)
	case k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING && k.GetHolder() != nil:
		isOther := func(it *checks.Item) bool { return it.Kind != checks.QuarantineUnproven }
		return slices.DeleteFunc(e.items.AboutPod(k.GetHolder()), isOther)
	}
	return nil
}

// itemsAffectingKey returns the items about a key's pod or pool that may affect the key.
func (e *Evaluator) itemsAffectingKey(k *fsmpb.Key, u *duty.User, r duty.KeyResults) []*checks.Item {
	pool := e.View.PoolOf(k)
	var items []*checks.Item
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		items = e.items.AboutPod(k.GetHolder())
	} else {
		items = e.items.AboutPool(pool, checks.DutiesMissed, checks.VotesWrong)
	}
	if r.Count[duty.OutcomeNotActive]+r.Count[duty.OutcomeExited] > 0 {
		return slices.DeleteFunc(items, func(it *checks.Item) bool {
			return it.Kind == checks.DutiesMissed && it.Reason != checks.ReasonSync
		})
	}
	items = append(items, e.items.AboutPool(pool, checks.PoolStopped)...)
	if e.SourceWait.Counts[pool].Waiting > 0 && r.Count[duty.OutcomeAttesting] == 0 {
		items = append(items, e.items.AboutPool(pool, checks.SourceNotJustified)...)
	}
	if k.GetState() != fsmpb.KeyState_KEY_STATE_HELD {
		items = append(items, e.lackingCopiesItems(k)...)
	}
	// A key that has just signed an attestation is not one of the keys that miss duties, unless
	// signed attestations reach the chain late or not at all.
	isCleared := u.Remote && e.At.Sub(r.LastSigned) < duty.SilentEpochs*e.Epoch && u.OnChain.Why != duty.WhyLate
	if u.IsSingleKey {
		isCleared = r.Count[duty.OutcomeAttesting] > 0
	}
	return slices.DeleteFunc(items, func(it *checks.Item) bool {
		missesAttestations := it.Kind == checks.DutiesMissed && it.Reason != checks.ReasonSync
		return (missesAttestations && isCleared) || it.Kind == checks.PodWaiting
	})
}

// lackingCopiesItems returns the pool's items about too few working pods, if the key has too few.
func (e *Evaluator) lackingCopiesItems(k *fsmpb.Key) []*checks.Item {
	pool := e.View.PoolOf(k)
	items := e.items.AboutPool(pool, checks.KeysUnserved, checks.KeysLackCopies)
	if len(items) == 0 {
		return nil
	}
	var working uint32
	for _, p := range e.sources.Shares.PodsOf(k) {
		hasWorkingPod := func(c shares.Coverage) bool { return c.Pool == pool && c.Working[p.GetUid()] }
		if slices.ContainsFunc(e.Coverage(), hasWorkingPod) {
			working++
		}
	}
	return slices.DeleteFunc(items, func(it *checks.Item) bool {
		if it.Kind == checks.KeysUnserved {
			return working > 0
		}
		return working >= e.View.Pool(pool).GetSettings().GetCopies()
	})
}
