package watcher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// chainWindow is the recent part of the canonical chain. These invariants hold:
//
//  1. Each block is the parent of the next one. A slot between two of them is therefore known to be
//     empty.
//  2. Committees and proposers belong to the same chain as the blocks. A reorg removes the
//     committees and proposers that it may have changed.
//  3. A vote or a block that a reorg has dropped is remembered, because it shows that its key runs
//     somewhere.
type chainWindow struct {
	perEpoch uint64
	// blocks has the oldest first.
	blocks []*beaconapi.Block
	epochs map[uint64]*epochFacts
	// syncCommittees caches the members of the sync committee for each period. syncPeriod is the
	// length of a period in epochs.
	syncCommittees map[uint64][]beaconapi.Number
	syncPeriod     uint64
	// izar is nil until the chain has a block of that fork.
	izar *fsmpb.Izar
}

// epochFacts has the data about an epoch that is not in its canonical blocks. Committees and
// proposers are nil until they are read.
type epochFacts struct {
	committees    *beaconapi.Committees
	proposers     []beaconapi.ProposerDuty
	droppedVoters beaconapi.Bits
	droppedBlocks []*beaconapi.Block
}

func newChainWindow(perEpoch uint64) *chainWindow {
	return &chainWindow{
		perEpoch:       perEpoch,
		epochs:         make(map[uint64]*epochFacts),
		syncCommittees: make(map[uint64][]beaconapi.Number),
	}
}

func (w *chainWindow) facts(epoch uint64) *epochFacts {
	if w.epochs[epoch] == nil {
		w.epochs[epoch] = &epochFacts{}
	}
	return w.epochs[epoch]
}

// tip returns the newest block. The window must not be empty.
func (w *chainWindow) tip() *beaconapi.Block { return w.blocks[len(w.blocks)-1] }

// hasStartOf reports whether the window reaches back to the first slot of the epoch.
func (w *chainWindow) hasStartOf(epoch uint64) bool {
	return len(w.blocks) > 0 && w.blocks[0].Slot <= epoch*w.perEpoch
}

// lengthUpTo returns the number of blocks up to the one with this root, or 0 if the window lacks
// that block.
func (w *chainWindow) lengthUpTo(root beaconapi.Bytes32) int {
	return 1 + slices.IndexFunc(w.blocks, func(b *beaconapi.Block) bool { return b.Root == root })
}

// moveTo makes the block with this root the newest block of the window, and returns the added
// blocks. It fetches the block and its ancestors until they connect to a block that the window
// already has.
//
// It stops earlier if the beacon node lacks an ancestor, or on reaching the start of the epoch
// given by the argument from. If the fetched blocks do not connect to the window, they replace it.
// After an error the window is unchanged.
func (w *chainWindow) moveTo(
	ctx context.Context, c *beaconapi.Client, root beaconapi.Bytes32, from uint64,
) (added []*beaconapi.Block, err error) {
	kept := w.lengthUpTo(root)
	for kept == 0 {
		b, exists, err := c.Block(ctx, root)
		if err != nil {
			return nil, err
		}
		if !exists && added == nil {
			return nil, fmt.Errorf(
				"beacon node %s did not return block %s, which is part of its own chain",
				c.Origin,
				root.String(),
			)
		}
		if !exists {
			break
		}
		if added != nil && b.Slot >= added[len(added)-1].Slot {
			return nil, fmt.Errorf(
				"block %s from beacon node %s has slot %d, which is not before the slot of its child",
				root.String(), c.Origin, b.Slot)
		}
		added = append(added, b)
		root = b.Parent
		kept = w.lengthUpTo(root)
		if b.Slot <= from*w.perEpoch {
			break
		}
	}
	w.dropAfter(kept)
	slices.Reverse(added)
	w.blocks = append(w.blocks, added...)
	return added, nil
}

// dropAfter truncates the window after a reorg. The argument kept is how many of the oldest blocks
// remain. The votes and proposers of the dropped blocks are remembered.
func (w *chainWindow) dropAfter(kept int) {
	if kept == len(w.blocks) {
		return
	}
	for _, b := range w.blocks[kept:] {
		w.rememberDropped(b)
	}
	w.blocks = slices.Delete(w.blocks, kept, len(w.blocks))
	forkEpoch := uint64(0)
	if kept > 0 {
		forkEpoch = w.tip().Slot / w.perEpoch
	} else {
		clear(w.syncCommittees)
	}
	// Forget the duties that the reorg may have changed. A block in epoch N affects proposers from
	// epoch N+1 on, and committees from N+2 on.
	for epoch, facts := range w.epochs {
		if epoch > forkEpoch {
			facts.proposers = nil
		}
		if epoch > forkEpoch+1 {
			facts.committees = nil
		}
	}
}

func (w *chainWindow) rememberDropped(b *beaconapi.Block) {
	for _, a := range b.Attestations {
		if facts := w.epochs[uint64(a.Data.Slot)/w.perEpoch]; facts != nil && facts.committees != nil {
			// Skip an attestation that does not fit the committees.
			_ = facts.committees.AddVoters(&facts.droppedVoters, a)
		}
	}
	facts := w.facts(b.Slot / w.perEpoch)
	facts.droppedBlocks = append(facts.droppedBlocks, &beaconapi.Block{Header: b.Header, Proposer: b.Proposer})
}

// forgetBefore removes the data of all epochs before the given one. It keeps the last block at or
// before the epoch's first slot, because that block proves that the window covers the epoch from
// its start.
func (w *chainWindow) forgetBefore(epoch uint64) {
	for len(w.blocks) > 1 && w.blocks[1].Slot <= epoch*w.perEpoch {
		w.blocks = slices.Delete(w.blocks, 0, 1)
	}
	maps.DeleteFunc(w.epochs, func(e uint64, _ *epochFacts) bool { return e < epoch })
	maps.DeleteFunc(w.syncCommittees, func(period uint64, _ []beaconapi.Number) bool {
		return (period+1)*w.syncPeriod <= epoch
	})
}

// blocksOf returns the canonical blocks of an epoch. It leaves out the genesis block, which names
// validator 0 although no one proposed it.
func (w *chainWindow) blocksOf(epoch uint64) []*beaconapi.Block {
	return slices.DeleteFunc(slices.Clone(w.blocks), func(b *beaconapi.Block) bool {
		return b.Slot/w.perEpoch != epoch || b.Slot == 0
	})
}

var errReorg = errors.New("the chain changed while its committees were read")

// committeesOf returns the attestation committees of an epoch, and caches them. The epoch must not
// be later than the epoch of the window's newest block.
func (w *chainWindow) committeesOf(
	ctx context.Context, c *beaconapi.Client, epoch uint64,
) (*beaconapi.Committees, error) {
	facts := w.facts(epoch)
	if facts.committees != nil {
		return facts.committees, nil
	}
	k, err := c.Committees(ctx, epoch, w.perEpoch)
	if err != nil {
		return nil, err
	}
	// Check that the window's tip is still canonical, because the response does not say which fork
	// the committees belong to.
	h, exists, err := c.HeaderAt(ctx, w.tip().Slot)
	if err != nil {
		return nil, err
	}
	if !exists || h.Root != w.tip().Root {
		return nil, errReorg
	}
	facts.committees = k
	return k, nil
}

// proposersOf returns the proposers of an epoch. It reads them once.
func (w *chainWindow) proposersOf(
	ctx context.Context, c *beaconapi.Client, epoch uint64,
) (_ []beaconapi.ProposerDuty, err error) {
	facts := w.facts(epoch)
	if facts.proposers == nil {
		facts.proposers, err = c.Proposers(ctx, epoch)
	}
	if err != nil {
		facts.proposers = nil
	}
	return facts.proposers, err
}

// syncCommitteeOf returns the sync committee of an epoch. It reads the committee once for each
// period. The Izar fork has none.
func (w *chainWindow) syncCommitteeOf(
	ctx context.Context, c *beaconapi.Client, epoch uint64,
) ([]beaconapi.Number, error) {
	if w.isOfIzar(epoch) {
		return nil, nil
	}
	if w.syncPeriod == 0 {
		period, err := c.SyncPeriod(ctx)
		if err != nil {
			return nil, err
		}
		w.syncPeriod = period
	}
	if seats := w.syncCommittees[epoch/w.syncPeriod]; seats != nil {
		return seats, nil
	}
	seats, err := c.SyncCommittee(ctx, epoch, w.perEpoch)
	if err != nil {
		return nil, err
	}
	w.syncCommittees[epoch/w.syncPeriod] = seats
	return seats, nil
}

// epochVotes has the attestations of an epoch that the window's blocks contain.
type epochVotes struct {
	epoch      uint64
	committees *beaconapi.Committees
	included   beaconapi.Bits
	// These sets divide included by how the votes compare with the canonical chain.
	right, wrongHead, wrongTarget beaconapi.Bits
	// voted is the set of validators with an attestation in any block, even in one that a reorg has
	// dropped. active also contains the validators that proposed a block in the epoch, whether it
	// was dropped or not.
	voted, active beaconapi.Bits
	// isComplete is true if the window reaches back to the start of the epoch.
	isComplete bool
}

func (w *chainWindow) votesOf(ctx context.Context, c *beaconapi.Client, epoch uint64) (*epochVotes, error) {
	k, err := w.committeesOf(ctx, c, epoch)
	if err != nil {
		return nil, err
	}
	facts := w.facts(epoch)
	v := &epochVotes{epoch: epoch, committees: k, isComplete: w.hasStartOf(epoch)}
	for _, b := range w.blocks {
		for _, a := range b.Attestations {
			if uint64(a.Data.Slot)/w.perEpoch != epoch {
				continue
			}
			if err := k.AddVoters(w.voterSetFor(a, v), a); err != nil {
				facts.committees = nil
				return nil, fmt.Errorf("block %d from beacon node %s: %w", b.Slot, c.Origin, err)
			}
		}
	}
	v.included.Merge(v.right)
	v.included.Merge(v.wrongHead)
	v.included.Merge(v.wrongTarget)
	v.voted.Merge(v.included)
	v.voted.Merge(facts.droppedVoters)
	v.active.Merge(v.voted)
	for _, b := range slices.Concat(w.blocksOf(epoch), facts.droppedBlocks) {
		if b.Proposer < beaconapi.MaxValidatorIndex {
			v.active.Set(b.Proposer)
		}
	}
	return v, nil
}

// checkConclusive checks that a missing vote in this epoch proves that the validator was not
// running. That requires all blocks of the epoch, and the votes of at least half of the validators.
// A chain with fewer votes may be a minority fork, and the validator may be voting on another fork.
func (v *epochVotes) checkConclusive(advice string) error {
	if !v.isComplete {
		return fmt.Errorf("the beacon node has not served all blocks of epoch %d", v.epoch)
	}
	if voters := v.included.Count(); 2*voters < v.committees.Active {
		return fmt.Errorf(
			"only %d of %d validators voted on this chain in epoch %d, so the others may be voting on another chain: "+
				"%s",
			voters, v.committees.Active, v.epoch, advice)
	}
	return nil
}
