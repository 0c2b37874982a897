package overview

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// poolItemKinds has the kinds whose object can be the name of a pool. Other kinds name members,
// hosts or forks, which may have the same name as a pool.
var poolItemKinds = notAttestingAnd(
	attention.KeysIdle, attention.VotesWrong, attention.SourceNotJustified, attention.BlockMissed,
	attention.PayloadLost, attention.ProposalsFailing, attention.BlockPaidElsewhere,
	attention.ExitOverdue, attention.ExitLimit, attention.ExitRefused, attention.KeystoresAllowed,
	attention.RestoreRedirects,
)

// itemIndex finds the items of an object, including those that are summed up or have a stand-in.
// It omits pauses that cover more than a single key, because those are read from the current state.
type itemIndex struct {
	// ofPool is by name, ofPod by NAMESPACE/NAME or UID, and ofKey by the raw public key.
	ofPool, ofPod, ofKey map[string][]*item
	// inPool and inPod have the items about single keys of a pool or pod.
	inPool, inPod map[string][]*item
}

func (ov *fullOverview) indexItems(view *fsm.View) itemIndex {
	x := itemIndex{
		ofPool: map[string][]*item{}, ofPod: map[string][]*item{}, ofKey: map[string][]*item{},
		inPool: map[string][]*item{}, inPod: map[string][]*item{},
	}
	for _, items := range [][]item{ov.items, ov.scanItems} {
		for i := range items {
			x.add(view, &items[i])
		}
	}
	return x
}

func (x itemIndex) add(view *fsm.View, it *item) {
	target := fsm.ParseTarget("key " + strings.TrimPrefix(it.object, "key "))
	switch k := view.PausedKey(target); {
	case it.pool != "":
		x.inPool[it.pool] = append(x.inPool[it.pool], it)
	case k != nil:
		x.ofKey[string(k.GetPubkey())] = append(x.ofKey[string(k.GetPubkey())], it)
		x.inPool[view.PoolOf(k)] = append(x.inPool[view.PoolOf(k)], it)
		if k.GetState() == keyStateHeld {
			x.inPod[k.GetHolder().FullName()] = append(x.inPod[k.GetHolder().FullName()], it)
		}
	case it.kind == attention.SigningPaused, it.object == "":
	case slices.Contains(poolItemKinds, it.kind) && !strings.Contains(it.object, "/"):
		x.ofPool[it.object] = append(x.ofPool[it.object], it)
	case it.kind.Area() == wire.AreaKeys:
		x.ofPod[it.object] = append(x.ofPod[it.object], it)
	}
}

func (x itemIndex) aboutPod(p *fsmpb.Pod) []*item {
	return slices.Concat(x.ofPod[p.FullName()], x.ofPod[p.GetUid()])
}

// aboutPool returns the items of a pool that have one of the kinds.
func (x itemIndex) aboutPool(pool string, kinds ...*attention.Kind) (items []*item) {
	for _, it := range x.ofPool[pool] {
		if slices.Contains(kinds, it.kind) {
			items = append(items, it)
		}
	}
	return items
}

// pauseItemsOf returns an item for each of the targets that is paused. The targets must not be
// keys.
func (e *healthEvaluator) pauseItemsOf(targets []*fsmpb.PauseTarget) (items []*item) {
	for _, t := range targets {
		if p := e.view.Pause(t); p != nil {
			items = append(items, new(widePauseItem(p)))
		}
	}
	return items
}

// pausedHealth describes a pause. Only callers who see the pause's item learn who paused signing
// and why.
func (e *healthEvaluator) pausedHealth(p *fsmpb.Pause) wire.Health {
	it := widePauseItem(p)
	if k := e.view.PausedKey(p.GetTarget()); k != nil {
		it = keyPauseItem(p, k)
	}
	h := wire.Health{State: wire.HealthStatePaused, Since: httpserver.Time(p.GetWallMs()), Reason: "Signing is paused."}
	if it.isVisibleTo(e.caller) {
		h.Reason = it.text
	}
	return h
}

// signerOutageItems returns the item which says that the remote signer signs nothing, if some of
// the keys in r need the remote signer.
func (e *healthEvaluator) signerOutageItems(r keyResults) []*item {
	it := e.outageItem()
	if it == nil || r.remote == 0 {
		return nil
	}
	if e.isStarting && e.at.Sub(it.since) < electionGrace {
		return nil // The other nodes may well have a leader, and sign.
	}
	return []*item{it}
}

// visibleItems returns those of the items and their stand-ins that the caller sees, without
// duplicates and the most urgent first.
func (e *healthEvaluator) visibleItems(items []*item) (shown []*item) {
	seen := make(map[itemKey]bool, len(items))
	for _, own := range items {
		for _, it := range append([]*item{own}, own.standIns...) {
			key := itemKey{it.kind, it.object, it.title}
			if !seen[key] && it.isVisibleTo(e.caller) {
				shown = append(shown, it)
			}
			seen[key] = true
		}
	}
	slices.SortFunc(shown, mostUrgentFirst)
	return shown
}

// explainedByPause has the critical kinds that say only that nothing is signed.
var explainedByPause = notAttestingAnd(attention.NoLeader, attention.WritesStalled, attention.SourceNotJustified)

// impliedState returns the best state that an object with this item can have, given its own
// results.
func (it *item) impliedState(own wire.HealthState) wire.HealthState {
	isCritical := it.kind.Severity() == wire.SeverityCritical
	switch {
	case own == wire.HealthStatePaused && (!isCritical || slices.Contains(explainedByPause, it.kind)):
		return own
	case isCritical:
		return wire.HealthStateFailing
	}
	return wire.HealthStateDegraded
}
