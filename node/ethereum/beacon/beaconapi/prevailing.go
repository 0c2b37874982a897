package beaconapi

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// justifyingEpochs is how far the justified epoch can be behind the head on a healthy chain.
const justifyingEpochs = 2

// Progress is the epoch of a beacon node's head, and the epoch that its chain has justified.
type Progress struct {
	Head      uint64 `json:"head"`
	Justified uint64 `json:"justified"`
}

func (p Progress) stillJustifies() bool { return p.Head <= p.Justified+justifyingEpochs }

// PrevailingProgress asks all beacon nodes, and returns the middle answer, so that a minority of
// them cannot decide it. It is a second opinion for a caller whose node has justified too little,
// because that node may be alone on a fork. own is the epoch that this node has justified.
//
// Nodes that fail, are not synced, or are more than an epoch behind another one do not count. It
// returns false if none is left, or if only one is configured. It also returns false instead of a
// higher answer from a chain that has stopped justifying, which may be the wrong side of a split.
func (n *Nodes) PrevailingProgress(ctx context.Context, perEpoch, own uint64) (Progress, bool) {
	if len(n.Clients) == 1 {
		return Progress{}, false
	}
	all := n.readProgress(ctx, perEpoch)
	var newest uint64
	for _, p := range all {
		newest = max(newest, p.Head)
	}
	all = slices.DeleteFunc(all, func(p Progress) bool { return p.Head+1 < newest })
	if len(all) == 0 {
		return Progress{}, false
	}
	slices.SortFunc(all, func(a, b Progress) int {
		return cmp.Or(cmp.Compare(a.Justified, b.Justified), cmp.Compare(a.Head, b.Head))
	})
	// In a tie, a chain that still justifies wins, because it has two thirds of the stake.
	if upper := all[len(all)/2]; upper.stillJustifies() {
		return upper, true
	}
	lower := all[(len(all)-1)/2]
	return lower, lower.Justified <= own || lower.stillJustifies()
}

// readProgress returns the answers that arrive in time from the synced nodes of the network.
func (n *Nodes) readProgress(ctx context.Context, perEpoch uint64) (all []Progress) {
	ctx, cancel := context.WithTimeout(ctx, min(headsTimeout, n.Config.Timeout/3))
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, c := range n.Clients {
		asking.Go(func() {
			head, err := c.headOnNetwork(ctx)
			if err != nil {
				return
			}
			justified, _, err := c.Checkpoints(ctx)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, Progress{Head: head / perEpoch, Justified: uint64(justified)})
		})
	}
	asking.Wait()
	return all
}
