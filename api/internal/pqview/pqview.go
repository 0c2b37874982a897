// Package pqview describes where validators stand before the Izar fork, for the API, the overview
// and the metrics.
package pqview

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// Applies reports whether Izar is worth showing to someone who has not asked about it.
func Applies(view *fsm.View, forks wire.PQForks) bool {
	return !forks.HezeAt.IsZero() || !forks.IzarAt.IsZero() || pq.IsUsed(view)
}

// Pools returns the counts of the selected pools, sorted by name. The summary may be nil.
func Pools(view *fsm.View, summary *pq.Summary, selects func(pool string) bool) (pools []wire.PQPoolCounts) {
	if summary == nil {
		return nil
	}
	for id, pool := range summary.Pools {
		if name := view.PoolName(id); selects(name) {
			pools = append(pools, countsOf(name, pool))
		}
	}
	slices.SortFunc(pools, func(a, b wire.PQPoolCounts) int { return cmp.Compare(a.Pool, b.Pool) })
	return pools
}

func countsOf(name string, pool *pq.PoolSummary) wire.PQPoolCounts {
	counts := wire.PQPoolCounts{Pool: name, Ready: pool.Ready, Missing: pool.Missing, States: map[string]int64{}}
	for state, n := range pool.States {
		counts.States[string(state)] = int64(n)
	}
	if len(pool.Problems) > 0 {
		counts.Problems = make(map[string]int64)
	}
	for problem, affected := range pool.Problems {
		counts.Problems[problem.Code] = int64(affected.Count)
	}
	return counts
}
