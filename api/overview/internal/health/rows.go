package health

import (
	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
)

// Grid returns the rows of the objects, and the count of all their validators. The argument pubkey
// is that of the object, if it is a key. A limit of 0 returns all rows.
func (e *Evaluator) Grid(objects []grid.Object, pubkey []byte, limit int) (wire.EpochGrid, wire.ValidatorCounts) {
	if e.grid == nil {
		return wire.EpochGrid{}, wire.ValidatorCounts{}
	}
	return e.grid.Grid(e.caller, e.rowObjects(objects), pubkey, limit)
}

// rowObjects returns the objects that can have a row. A pod of a shared pool is replaced by its
// pool, because the votes of other pods with the same keys would make a failed pod look healthy.
func (e *Evaluator) rowObjects(objects []grid.Object) (list []grid.Object) {
	hasRow := make(map[string]bool)
	for _, o := range objects {
		pool := grid.HolderOf(o.ObjectHealth).Pool
		isPool := o.Kind == wire.ObjectKindPool
		switch {
		case o.Kind == wire.ObjectKindKey, !isPool && !o.Shared:
			list = append(list, o)
		case !o.Shared, hasRow[pool], !e.caller.HasPool(pool):
		case isPool:
			hasRow[pool] = true
			list = append(list, o)
		default:
			hasRow[pool] = true
			ofPool := e.Objects(Filter{Pool: pool})
			list = append(list, ofPool[:min(1, len(ofPool))]...)
		}
	}
	return list
}
