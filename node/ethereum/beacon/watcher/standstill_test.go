package watcher

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// backToGenesis leaves only the genesis block, which names validator 0 as on a real chain.
func (w *watched) backToGenesis() {
	w.node.Blocks = nil
	w.slot = 0
	w.waiting = 0
	w.proposers = map[uint64]uint64{0: 0}
	w.produce()
	w.changeLeader(nil, duty.Span{})
}

func TestRestoreWithoutBlocksNamesTheNextStep(t *testing.T) {
	t.Parallel()
	w := newRestored(t, "remote")
	w.noBlock = map[uint64]bool{42: true, 43: true, 44: true, 45: true, 46: true, 47: true, 48: true}
	w.until(11)
	require.Nil(t, w.watcher.Summary().Standstill, "a few slots can be empty")
	w.until(12)
	require.Equal(t, &Standstill{Head: 41, Overdue: true}, w.watcher.Summary().Standstill)
	require.ErrorIs(t, w.checkRestored(), ErrRunning)
	require.Regexp(t, "no blocks after slot 41.*--without-chain-check", w.checkRestored().Error())
	w.nextSlot()
	require.Nil(t, w.watcher.Summary().Standstill)
}

func TestNoDutiesAreReadBeforeGenesis(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.backToGenesis()
	w.node.Proposer = nil
	w.watcher.step(t.Context(), w.Session(), w.now().Add(-time.Hour))
	require.Empty(t, w.watcher.Summary().Problem)
	require.Equal(t, &Standstill{}, w.watcher.Summary().Standstill)

	w.node.Faults = beacontest.Faults{Down: true}
	w.watcher.step(t.Context(), w.Session(), w.now())
	require.Nil(t, w.watcher.Summary().Standstill, "a beacon node that is down says nothing about the chain")
}

func TestGenesisBlockCountsAsNoProposal(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.Clock = func() int64 { return 0 }
	w.confirm(false)
	w.allocate("files", 1)
	w.onChain = always
	w.backToGenesis()
	w.until(2)
	duties, known := w.watcher.Key(0)
	require.True(t, known)
	require.Zero(t, duties.Proposed+duties.MissedProposals)
}
