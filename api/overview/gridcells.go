package overview

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// window has the facts from which the cells of one grid are made. What the cluster has signed comes
// first, and what has reached the chain overrides it.
type window struct {
	*Service

	view           *fsm.View
	clock          epochs.Clock
	now            time.Time
	first, present int64
	chain          chainEpochs
}

// signedCells converts the ledger's cells, which can be nil.
func (w *window) signedCells(signed []epochs.Cell) []wire.EpochCell {
	cells := make([]wire.EpochCell, w.present+1-w.first)
	for i := range cells {
		cells[i].State = wire.EpochStateUnknown
		if i >= len(signed) || signed[i] == (epochs.Cell{State: epochs.Unknown}) {
			continue
		}
		c := signed[i]
		cells[i] = wire.EpochCell{
			State: wire.EpochState(c.State), Source: wire.EpochSourceSigned,
			Attested: c.Attested, Expected: c.Expected, Blocks: c.Blocks,
		}
	}
	return cells
}

func (w *window) cellsOfRow(h epochs.Holder) []wire.EpochCell {
	cells := w.signedCells(w.cfg.Epochs.Row(h, w.first, w.now))
	for i := range cells {
		w.chain[w.first+int64(i)][h].override(&cells[i])
	}
	w.awaitChain(cells)
	return cells
}

// chainDelay is how many epochs after its own the chain's result of an epoch normally arrives.
const chainDelay = 2

// awaitChain marks the latest epochs as running if the chain is about to give their results. In a
// row that shows the chain, a signature alone does not make an epoch done.
func (w *window) awaitChain(cells []wire.EpochCell) {
	isFromChain := func(c wire.EpochCell) bool { return c.Source == wire.EpochSourceChain }
	if !slices.ContainsFunc(cells, isFromChain) {
		return
	}
	for i, c := range cells {
		switch {
		case c.State != wire.EpochStateDone, isFromChain(c):
		case i >= len(cells)-1-chainDelay:
			cells[i].State = wire.EpochStateRunning
		default:
			cells[i].State = wire.EpochStateUnknown
		}
	}
	for last := len(cells) - 1; last >= max(0, len(cells)-2-chainDelay); last-- {
		if !isFromChain(cells[last]) {
			continue
		}
		for i := last + 1; i < len(cells); i++ {
			if cells[i].State == wire.EpochStateUnknown {
				cells[i].State = wire.EpochStateRunning
			}
		}
		return
	}
}

func (w *window) cellsOfKey(c *access.Caller, k *fsmpb.Key) []wire.EpochCell {
	if k == nil {
		return w.signedCells(nil)
	}
	a := w.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	seesPod := a != nil && c.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName())
	hasPool := c.HasPool(w.view.PoolOf(k))
	if !hasPool && !seesPod {
		return w.signedCells(nil)
	}
	cells := w.signedCells(w.cfg.Epochs.Key(w.view, k, w.first, w.now))
	onChain := w.keyOnChain(k)
	holder := epochs.Holder(beacon.HolderOf(w.view, k))
	heldSince := time.UnixMilli(a.GetSinceWallMs())
	for i := range cells {
		epoch := w.first + int64(i)
		wasHeld := holder.Pod != "" && !w.clock.Start(epoch).Before(heldSince)
		result := resultOfKey(onChain, epoch)
		if result == (chainResult{}) && wasHeld {
			result = w.chain[epoch][holder].ofEach(len(a.GetKeys()))
		}
		result.override(&cells[i])
		if !hasPool && !wasHeld && epoch < w.present { // The key may have been another caller's.
			cells[i] = wire.EpochCell{State: wire.EpochStateUnknown}
		}
	}
	w.awaitChain(cells)
	return cells
}
