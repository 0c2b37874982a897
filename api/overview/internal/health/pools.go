package health

import (
	"slices"

	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// poolObjects returns the selected pools to which the caller has access as a whole. The default
// pool is listed only if it has pods or attention items, or if the filter names it.
func (e *Evaluator) poolObjects(f Filter, parts []podPart) (list []grid.Object) {
	if f.Namespace != "" || f.Pod != "" {
		return nil
	}
	byPool := make(map[string][]podPart)
	for _, part := range parts {
		byPool[part.pool] = append(byPool[part.pool], part)
	}
	var names []string
	for pool := range e.View.Pools() {
		names = append(names, pool.GetName())
	}
	const defaultPool = fsm.DefaultPool
	hasItems := len(e.items.OfPool[defaultPool])+len(e.items.InPool[defaultPool]) > 0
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

func (e *Evaluator) poolHealth(name string, parts []podPart) grid.Object {
	pool := e.View.Pool(name)
	o := wire.ObjectHealth{Kind: wire.ObjectKindPool, Name: name, Shared: pool.GetSettings().GetCopies() > 0}
	judged := grid.Object{}
	var r duty.KeyResults
	if o.Shared {
		u := e.UserOfPool(pool)
		r = e.resultsOfKeys(resultsID{pool: pool.GetId()}, e.View.SharedKeys(pool.GetId()), u)
		judged.OnDuty = r.OnDuty()
		o.LastSigned = e.signedAt(r.LastSigned, e.sources.Epochs.RowAttestedAt(grid.HolderOf(o)))
		r = r.PausedBy(u.Pause)
	}
	items := slices.Concat(e.items.OfPool[name], e.items.InPool[name],
		e.pauseItemsOf(duty.PoolTargets(name)))
	for i := range parts {
		r = r.Plus(parts[i].results)
		items = append(items, parts[i].items...)
		o.LastSigned = duty.LaterOf(o.LastSigned, parts[i].LastSigned)
	}
	own := e.healthFromResults(r)
	if pause := e.View.FirstPause(duty.PoolTargets(name)); pause != nil && r.Keys() == 0 {
		own = e.pausedHealth(pause)
	}
	o.Keys = r.Keys()
	o.Health = e.worsenByItems(own, append(items, e.signerOutageItems(r)...))
	judged.ObjectHealth = o
	if o.Shared {
		e.worsenByCells(&judged, e.grid.CellsIfLacking(grid.HolderOf(o)))
	}
	return judged
}
