package deposits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// iterateFrom runs one iteration of a new controller with this start block.
func (s *scene) iterateFrom(start uint64, confirmed bool, in Session) *Controller {
	s.t.Helper()
	s.cfg.StartBlock = start
	s.cfg.UnusedBefore = confirmed
	d := s.controller()
	require.NoError(s.t, d.iterate(s.t.Context(), in))
	return d
}

// Deposits wait until the operator confirms that the seed was unused, or sets an earlier start
// block.
func TestStartBlockAfterDepositsOfTheSeed(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.deposited(0, 1, 2)
	leader := s.Begin()
	s.Ask("a", 2)
	s.mine()
	s.iterateFrom(s.Head().Number.Uint64(), false, leader)
	require.Equal(t, string(waiting.EarlierUnknown), s.Status(), s.Detail())
	require.Contains(t, s.Detail(), "has 3 deposits before --deposit-start-block 4")
	require.Contains(t, s.Detail(), "--seed-unused-before-start-block")
	require.Empty(t, s.States(), "no key is generated")
	require.Zero(t, s.Machine.View().Meta().GetSeedSearch().GetNextIndex())

	s.runUntilStable(s.iterateFrom(0, false, leader), leader)
	require.Equal(t, []uint64{0, 1, 2}, s.adopted())
	require.Equal(t, []uint64{3, 4}, s.paidIndexes())
	s.requirePaid(2)
	s.requireOneEach()
	require.Empty(t, s.Status(), s.Detail())

	s.Ask("b", 1)
	d := s.iterateFrom(s.Head().Number.Uint64(), false, leader)
	require.Equal(t, string(waiting.EarlierUnknown), s.Status(),
		"a search that is done does not know keys that it did not come to")
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_PLANNED])
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_PLANNED])
}

// A wrong confirmation is corrected by an earlier start block. Results stay when a leader with a
// later start block follows.
func TestEarlierStartBlockRepeatsTheSearch(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.deposited(0, 1, 5) // in blocks 1 to 3
	leader := s.Begin()
	s.Ask("a", 1)
	s.runUntilStable(s.iterateFrom(3, true, leader), leader)
	require.Equal(t, []uint64{5}, s.adopted())
	require.Equal(t, []uint64{6}, s.paidIndexes())
	require.Equal(t, uint64(3), s.Machine.View().Meta().GetSeedSearch().GetStartBlock())

	for _, start := range []uint64{2, 1} { // there is no deposit before block 1
		s.runUntilStable(s.iterateFrom(start, start > 1, leader), leader)
		require.Empty(t, s.Status(), s.Detail())
		require.True(t, s.Machine.View().Meta().GetSeedSearch().GetDone())
		require.Equal(t, map[uint64][]uint64{2: {1, 5}, 1: {0, 1, 5}}[start], s.adopted())
	}
	require.Zero(t, s.Machine.View().Meta().GetSeedSearch().GetStartBlock(), "all events are known")
	applied := s.Machine.View().Meta().GetSeedSearch().GetBlockNumber()
	s.Ask("b", 1)
	for _, start := range []uint64{0, 3} {
		s.runUntilStable(s.iterateFrom(start, start > 0, leader), leader)
	}
	require.Equal(t, applied, s.Machine.View().Meta().GetSeedSearch().GetBlockNumber(), "it was searched again")
	require.Equal(t, []uint64{6, 7}, s.paidIndexes())
	s.requirePaid(2)
	s.requireOneEach()
}

func TestStartBlockBeforeAllDepositsNeedsNoConfirmation(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.mine()
	s.mine()
	s.deposited(0) // in block 3
	leader := s.Begin()
	s.Ask("a", 1)
	s.runUntilStable(s.iterateFrom(3, false, leader), leader)
	require.Equal(t, []uint64{0}, s.adopted())
	require.Zero(t, s.Machine.View().Meta().GetSeedSearch().GetStartBlock())
	s.requirePaid(1)
	s.requireOneEach()
}
