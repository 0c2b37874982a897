package grid

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// Builder has the facts from which the cells of one grid are made. A cell is first filled from
// what the cluster has signed. Results from the chain then override it.
type Builder struct {
	*facts.KeyJudge

	sources        *facts.Sources
	clock          duty.Clock
	now            time.Time
	first, present int64
	chain          facts.ChainEpochs
}

// NewBuilder returns nil if the chain has no epochs yet, or its clock is unknown.
func NewBuilder(j *facts.KeyJudge, sources *facts.Sources) *Builder {
	clock := duty.Clock{Genesis: j.Genesis, Epoch: j.Epoch}
	now := time.Now()
	if clock.Epoch == 0 || now.Before(clock.Genesis) {
		return nil
	}
	present := clock.At(now)
	return &Builder{
		KeyJudge: j, sources: sources, clock: clock, now: now,
		first: max(0, present+1-duty.Kept), present: present, chain: sources.ChainEpochs(),
	}
}

// signedCells converts cells of the ledger, which is this node's record of what was signed in each
// epoch. signed can be nil.
func (b *Builder) signedCells(signed []duty.Cell) []wire.EpochCell {
	cells := make([]wire.EpochCell, b.present+1-b.first)
	for i := range cells {
		cells[i].State = wire.EpochStateUnknown
		if i >= len(signed) || signed[i] == (duty.Cell{State: duty.Unknown}) {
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

// cellsOfRow returns the cells of a pod or a shared pool.
func (b *Builder) cellsOfRow(h duty.Holder) []wire.EpochCell {
	cells := b.signedCells(b.sources.Epochs.Row(h, b.first, b.now))
	var failingFor int32
	for i := range slices.Backward(cells) {
		result := b.chain[b.first+int64(i)][h]
		// A fault is recognized only epochs after it began.
		failingFor = max(failingFor-1, result.FailingFor)
		result.FailingFor = failingFor
		override(result, &cells[i])
	}
	b.awaitChain(cells)
	return cells
}

// chainDelay is the number of epochs after which the chain's result for an epoch normally arrives.
const chainDelay = 2

// awaitChain marks the latest epochs as running if the chain is about to give their results. In a
// row that has results from the chain, a signature alone does not make an epoch done.
func (b *Builder) awaitChain(cells []wire.EpochCell) {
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

// CellsOfKey returns the cells of a key, as far as the caller may see them.
func (b *Builder) CellsOfKey(c *access.Caller, k *fsmpb.Key) []wire.EpochCell {
	if k == nil { // The row was made from another view of the state, which had the key.
		return b.signedCells(nil)
	}
	a := b.View.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	seesPod := a != nil && c.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName())
	hasPool := c.HasPool(b.View.PoolOf(k))
	if !hasPool && !seesPod {
		return b.signedCells(nil)
	}
	cells := b.signedCells(b.sources.Epochs.Key(b.View, k, b.first, b.now))
	onChain := b.sources.KeyOnChain(k)
	holder := duty.HolderOf(b.View, k)
	heldSince := time.UnixMilli(a.GetSinceWallMs())
	for i := range cells {
		epoch := b.first + int64(i)
		wasHeld := holder.Pod != "" && !b.clock.Start(epoch).Before(heldSince)
		result := resultOfKey(onChain, epoch)
		if result == (facts.ChainResult{}) && wasHeld {
			result = perKey(b.chain[epoch][holder], len(a.GetKeys()))
		}
		override(result, &cells[i])
		if !hasPool && !wasHeld && epoch < b.present { // The key may have been another caller's.
			cells[i] = wire.EpochCell{State: wire.EpochStateUnknown}
		}
	}
	b.awaitChain(cells)
	return cells
}

// perKey derives the result of a single key from its pod's result. That is possible only if all
// keys attested or all missed. Otherwise it returns the zero value.
func perKey(r facts.ChainResult, keys int) facts.ChainResult {
	switch {
	case r.Missed == 0 && int(r.Attested) >= keys:
		return facts.ChainResult{Attested: 1}
	case r.Attested == 0 && int(r.Missed) >= keys:
		return facts.ChainResult{Missed: 1}
	}
	return facts.ChainResult{}
}

// override replaces a cell that shows what was signed with the chain's result. A paused cell stays
// paused if nothing was attested, because the chain does not know about pauses.
func override(r facts.ChainResult, cell *wire.EpochCell) {
	attested := int(r.Attested)
	expected := attested + int(r.Missed)
	if expected == 0 {
		return
	}
	state := wire.EpochState(duty.StateOf(attested, expected))
	if r.FailingFor == 0 && wire.IsNormalLoss(attested, expected) {
		state = wire.EpochStateDone
	}
	if attested == 0 && cell.State == wire.EpochStatePaused {
		state = wire.EpochStatePaused
	}
	*cell = wire.EpochCell{
		State: state, Source: wire.EpochSourceChain, Attested: attested, Expected: expected,
		Blocks: int(r.Blocks), LostBlocks: int(r.LostBlocks), LostPayloads: int(r.LostPayloads),
	}
}

func resultOfKey(d duty.RecentDuties, epoch int64) facts.ChainResult {
	ago := httpserver.Int(d.Epoch) - epoch
	if ago < 0 {
		return facts.ChainResult{}
	}
	in := func(set uint64) int32 { return int32(set >> ago & 1) }
	return facts.ChainResult{
		Attested: in(d.Attested), Missed: in(d.Missed),
		Blocks: in(d.Proposed), LostBlocks: in(d.MissedBlocks), LostPayloads: in(d.LostPayloads),
	}
}

// LacksVotes reports whether a cell shows missed attestations.
func LacksVotes(c wire.EpochCell) bool {
	return c.State == wire.EpochStateMissed || c.State == wire.EpochStatePartly
}

// NewestFinished returns the index of the last cell that is not running, or -1.
func NewestFinished(cells []wire.EpochCell) int {
	for i, c := range slices.Backward(cells) {
		if c.State != wire.EpochStateRunning {
			return i
		}
	}
	return -1
}

// CellsIfLacking returns the cells of a row, or nil if none of the latest lacks votes. That saves
// building whole rows for the health of a healthy cluster. b can be nil.
func (b *Builder) CellsIfLacking(h duty.Holder) []wire.EpochCell {
	if b == nil {
		return nil
	}
	latest := *b
	latest.first = max(b.first, b.present-1-chainDelay)
	if !slices.ContainsFunc(latest.cellsOfRow(h), LacksVotes) {
		return nil
	}
	return b.cellsOfRow(h)
}

// EpochOf returns the epoch of the cell with index i, and when it began.
func (b *Builder) EpochOf(i int) (epoch int64, start time.Time) {
	epoch = b.first + int64(i)
	return epoch, b.clock.Start(epoch).UTC()
}
