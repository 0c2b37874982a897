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
type Progress struct{ Head, Justified uint64 }

// PrevailingProgress asks all beacon nodes, and returns the middle answer, so that a minority of
// them cannot decide it. It is a second opinion for a caller whose node has justified too little,
// because that node may be alone on a fork.
//
// Nodes that fail, are not synced, or are more than an epoch behind another one do not count. It
// returns false if none is left, or if only one is configured.
func (n *Nodes) PrevailingProgress(ctx context.Context, perEpoch uint64) (Progress, bool) {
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
	if upper := all[len(all)/2]; upper.Head <= upper.Justified+justifyingEpochs {
		return upper, true
	}
	return all[(len(all)-1)/2], true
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
