package overview

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// poolObjects returns the selected pools to which the caller has access as a whole. The default
// pool is listed only if it has pods or attention items, or if the filter names it.
func (e *healthEvaluator) poolObjects(f Filter, parts []podPart) (list []judgedObject) {
	if f.Namespace != "" || f.Pod != "" {
		return nil
	}
	byPool := make(map[string][]podPart)
	for _, part := range parts {
		byPool[part.pool] = append(byPool[part.pool], part)
	}
	var names []string
	for pool := range e.view.Pools() {
		names = append(names, pool.GetName())
	}
	const defaultPool = fsm.DefaultPool
	hasItems := len(e.itemsByObject.ofPool[defaultPool])+len(e.itemsByObject.inPool[defaultPool]) > 0
	if f.Pool == defaultPool || len(byPool[defaultPool]) > 0 || hasItems {
		names = append(names, defaultPool)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if (f.Pool == "" || f.Pool == name) && e.caller.HasPool(name) {
			list = append(list, e.poolHealth(name, byPool[name]))
		}
	}
	return list
}

func (e *healthEvaluator) poolHealth(name string, parts []podPart) judgedObject {
	pool := e.view.Pool(name)
	o := wire.ObjectHealth{Kind: wire.ObjectKindPool, Name: name, Shared: pool.GetSettings().GetCopies() > 0}
	judged := judgedObject{}
	var r keyResults
	if o.Shared {
		u, pause := e.sharedPoolUser(pool)
		r = e.resultsOfKeys(resultsID{pool: pool.GetId()}, e.view.SharedKeys(pool.GetId()), u)
		judged.onDuty = r.onDuty()
		o.LastSigned = e.signedAt(r.lastSigned, e.service.cfg.Epochs.RowAttestedAt(holderOfObject(o)))
		r = r.pausedBy(pause)
	}
	items := slices.Concat(e.itemsByObject.ofPool[name], e.itemsByObject.inPool[name],
		e.pauseItemsOf(poolTargets(name)))
	for i := range parts {
		r = r.plus(parts[i].results)
		items = append(items, parts[i].items...)
		o.LastSigned = laterOf(o.LastSigned, parts[i].LastSigned)
	}
	own := e.healthFromResults(r)
	if pause := e.view.FirstPause(poolTargets(name)); pause != nil && r.keys() == 0 {
		own = e.pausedHealth(pause)
	}
	o.Keys = r.keys()
	o.Health = e.worsenByItems(own, append(items, e.signerOutageItems(r)...))
	judged.ObjectHealth = o
	if o.Shared {
		e.worsenByCells(&judged, e.cellsIfLacking(holderOfObject(o)))
	}
	return judged
}

func poolTargets(name string) []*fsmpb.PauseTarget {
	return []*fsmpb.PauseTarget{fsm.PoolTarget(name), fsm.AllTarget()}
}

// sharedPoolUser describes the pods of a shared pool as one [keyUser]. It also returns a pause if
// the pool or all of its pods are paused.
func (e *healthEvaluator) sharedPoolUser(pool *fsmpb.Pool) (*keyUser, *fsmpb.Pause) {
	name := pool.GetName()
	u := &keyUser{remote: true, onChain: e.chainDutiesOf(beacon.Holder{Pool: name})}
	var ofPods *fsmpb.Pause
	var first time.Time
	maySign := false
	for m := range e.view.PoolPods(pool.GetId()) {
		targets := fsm.TargetsOfPod(m.GetPod(), name)
		if pause := e.view.FirstPause(targets); pause != nil {
			ofPods = pause
			continue
		}
		maySign = true
		since := laterOf(httpserver.Time(m.GetSinceWallMs()), e.lastPaused.lastPauseOf(targets...))
		if m.GetState() == fsmpb.PoolPod_STATE_READY && (first.IsZero() || since.Before(first)) {
			first = since
		}
	}
	u.since = first
	if pause := e.view.FirstPause(poolTargets(name)); pause != nil || maySign {
		return u, pause
	}
	return u, ofPods
}
