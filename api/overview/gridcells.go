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
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// gridBuilder has the facts from which the cells of one grid are made. A cell is first filled from
// what the cluster has signed. Results from the chain then override it.
type gridBuilder struct {
	*Service

	view           *fsm.View
	clock          epochs.Clock
	now            time.Time
	first, present int64
	chain          chainEpochs
}

// newGridBuilder returns nil if the chain has no epochs yet, or its clock is unknown.
func (s *Service) newGridBuilder(view *fsm.View) *gridBuilder {
	clock := epochs.Clock{Genesis: s.cfg.Genesis, Epoch: s.cfg.Epoch}
	now := time.Now()
	if clock.Epoch == 0 || now.Before(clock.Genesis) {
		return nil
	}
	present := clock.At(now)
	return &gridBuilder{
		Service: s, view: view, clock: clock, now: now,
		first: max(0, present+1-epochs.Kept), present: present, chain: s.cfg.Reports.chainEpochs(),
	}
}

// markForgotten marks the unknown cells from before this node's start, as far as the row then had
// its keys, and this node would have known their results.
func (e *healthEvaluator) markForgotten(r *wire.EpochRow, pubkey []byte) {
	b := e.grid
	if b.cfg.Reports == nil {
		return
	}
	u := e.userOfRow(r.Object, pubkey)
	if u.since.IsZero() || (!u.remote && len(b.chain) == 0) {
		return
	}
	for i := range r.Cells {
		start := b.clock.Start(b.first + int64(i))
		wasAway := start.After(u.since) && start.Before(b.cfg.Reports.started)
		r.Cells[i].Forgotten = wasAway && r.Cells[i].State == wire.EpochStateUnknown
	}
}

// userOfRow returns who signs for a row now. Its field since is zero if nobody does.
func (e *healthEvaluator) userOfRow(o wire.ObjectHealth, pubkey []byte) *keyUser {
	pod := &fsmpb.Pod{Namespace: o.Namespace, Name: o.Name}
	if o.Kind == wire.ObjectKindKey {
		pod = e.view.Key(pubkey).GetHolder()
	}
	if o.Shared {
		u, _ := e.sharedPoolUser(e.view.Pool(holderOfObject(o).Pool))
		return u
	}
	if a := e.view.Allocation(pod.GetNamespace(), pod.GetName()); isHeld(a) {
		return e.keyUserOf(shares.Allocated(a))
	}
	return &keyUser{}
}

// signedCells converts cells of the ledger, which is this node's record of what was signed in each
// epoch. signed can be nil.
func (b *gridBuilder) signedCells(signed []epochs.Cell) []wire.EpochCell {
	cells := make([]wire.EpochCell, b.present+1-b.first)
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

func (b *gridBuilder) cellsOfRow(h epochs.Holder) []wire.EpochCell {
	cells := b.signedCells(b.cfg.Epochs.Row(h, b.first, b.now))
	var failingFor int32
	for i := range slices.Backward(cells) {
		result := b.chain[b.first+int64(i)][h]
		// A fault is recognized only epochs after it began.
		failingFor = max(failingFor-1, result.failingFor)
		result.failingFor = failingFor
		result.override(&cells[i])
	}
	b.awaitChain(cells)
	return cells
}

// chainDelay is the number of epochs after which the chain's result for an epoch normally arrives.
const chainDelay = 2

// awaitChain marks the latest epochs as running if the chain is about to give their results. In a
// row that has results from the chain, a signature alone does not make an epoch done.
func (b *gridBuilder) awaitChain(cells []wire.EpochCell) {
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

func (b *gridBuilder) cellsOfKey(c *access.Caller, k *fsmpb.Key) []wire.EpochCell {
	if k == nil { // The row was made from another view of the state, which had the key.
		return b.signedCells(nil)
	}
	a := b.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	seesPod := a != nil && c.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName())
	hasPool := c.HasPool(b.view.PoolOf(k))
	if !hasPool && !seesPod {
		return b.signedCells(nil)
	}
	cells := b.signedCells(b.cfg.Epochs.Key(b.view, k, b.first, b.now))
	onChain := b.keyOnChain(k)
	holder := epochs.Holder(beacon.HolderOf(b.view, k))
	heldSince := time.UnixMilli(a.GetSinceWallMs())
	for i := range cells {
		epoch := b.first + int64(i)
		wasHeld := holder.Pod != "" && !b.clock.Start(epoch).Before(heldSince)
		result := resultOfKey(onChain, epoch)
		if result == (chainResult{}) && wasHeld {
			result = b.chain[epoch][holder].perKey(len(a.GetKeys()))
		}
		result.override(&cells[i])
		if !hasPool && !wasHeld && epoch < b.present { // The key may have been another caller's.
			cells[i] = wire.EpochCell{State: wire.EpochStateUnknown}
		}
	}
	b.awaitChain(cells)
	return cells
}
