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
// pool is listed only while something is to be said about it.
func (j *judge) poolObjects(f Filter, parts []podPart) (list []wire.ObjectHealth) {
	if f.Namespace != "" || f.Pod != "" {
		return nil
	}
	byPool := make(map[string][]podPart)
	for _, part := range parts {
		byPool[part.pool] = append(byPool[part.pool], part)
	}
	var names []string
	for pool := range j.view.Pools() {
		names = append(names, pool.GetName())
	}
	const standard = fsm.DefaultPool
	if f.Pool == standard || len(byPool[standard])+len(j.byObject.ofPool[standard])+len(j.byObject.inPool[standard]) > 0 {
		names = append(names, standard)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if (f.Pool == "" || f.Pool == name) && j.caller.HasPool(name) {
			list = append(list, j.pool(name, byPool[name]))
		}
	}
	return list
}

func (j *judge) pool(name string, parts []podPart) wire.ObjectHealth {
	pool := j.view.Pool(name)
	o := wire.ObjectHealth{Kind: wire.ObjectKindPool, Name: name, Shared: pool.GetSettings().GetCopies() > 0}
	var r results
	if o.Shared {
		u, pause := j.sharedUser(pool)
		r = j.resultsOfKeys(resultsID{pool: pool.GetId()}, j.view.SharedKeys(pool.GetId()), u)
		r = r.pausedBy(pause)
	}
	items := slices.Concat(j.byObject.ofPool[name], j.byObject.inPool[name], j.pauses(poolTargets(name)))
	for i := range parts {
		r = r.plus(parts[i].results)
		items = append(items, parts[i].items...)
	}
	own := j.byResults(r)
	if pause := j.view.FirstPause(poolTargets(name)); pause != nil && r.keys() == 0 {
		own = j.paused(pause)
	}
	o.Keys = r.keys()
	o.LastSigned = r.lastSigned
	o.Health = j.conclude(own, append(items, j.ofSigner(r)...))
	return o
}

func poolTargets(name string) []*fsmpb.PauseTarget {
	return []*fsmpb.PauseTarget{fsm.PoolTarget(name), fsm.AllTarget()}
}

// sharedUser describes the pods of a shared pool as one user. It returns a pause if none may sign.
func (j *judge) sharedUser(pool *fsmpb.Pool) (*user, *fsmpb.Pause) {
	name := pool.GetName()
	u := &user{remote: true, onChain: j.groupOf(beacon.Holder{Pool: name})}
	var ofPods *fsmpb.Pause
	var first time.Time
	maySign := false
	for m := range j.view.PoolPods(pool.GetId()) {
		targets := fsm.TargetsOfPod(m.GetPod(), name)
		if pause := j.view.FirstPause(targets); pause != nil {
			ofPods = pause
			continue
		}
		maySign = true
		since := later(httpserver.Time(m.GetSinceWallMs()), j.lastPaused.of(targets...))
		if m.GetState() == fsmpb.PoolPod_STATE_READY && (first.IsZero() || since.Before(first)) {
			first = since
		}
	}
	u.since = first
	if pause := j.view.FirstPause(poolTargets(name)); pause != nil || maySign {
		return u, pause
	}
	return u, ofPods
}
