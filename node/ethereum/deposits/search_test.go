package deposits

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// deposited makes third-party deposits for keys of the scene's seed.
func (s *scene) deposited(indexes ...uint64) {
	s.t.Helper()
	for _, index := range indexes {
		input, wei := s.depositOf(index)
		s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
		s.mine()
		s.existing++
	}
}

// adopted returns the indexes of adopted keys, which must all be quarantined.
func (s *scene) adopted() []uint64 {
	s.t.Helper()
	var indexes []uint64
	for k := range s.Machine.View().Keys(nil) {
		if k.GetAdopted() == nil {
			continue
		}
		require.Equal(s.t, fsmpb.KeyState_KEY_STATE_RESTING, k.GetState())
		require.Nil(s.t, s.Machine.View().Deposit(k.GetPubkey()))
		secret, err := mustSeed(s.t, s).SigningKey(k.GetIndex())
		require.NoError(s.t, err)
		require.Equal(s.t, secret.PublicKey(), validator.PublicKey(k.GetPubkey()))
		require.Contains(s.t, []uint64{validator.MinDepositGwei, validator.ActivationGwei},
			k.GetAdopted().GetAmountGwei())
		indexes = append(indexes, k.GetIndex())
	}
	slices.Sort(indexes)
	return indexes
}

// paidIndexes returns the indexes of the keys with deposits of this cluster.
func (s *scene) paidIndexes() []uint64 {
	var indexes []uint64
	for d := range s.Machine.View().Deposits(nil) {
		indexes = append(indexes, s.Machine.View().Key(d.GetPubkey()).GetIndex())
	}
	slices.Sort(indexes)
	return indexes
}

// requireOneEach checks that each key has only one event.
func (s *scene) requireOneEach() {
	s.t.Helper()
	seen := make(map[validator.PublicKey]bool)
	for _, event := range s.Events() {
		require.False(s.t, seen[event.PublicKey], "two deposits for %s", event.PublicKey)
		seen[event.PublicKey] = true
	}
}

// Keys that another cluster used are quarantined, and requests get other keys.
func TestSeedOfAnotherClusterCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	first := freshScene(t, c, 1)
	first.Ask("a", 3)
	first.runUntilStable(first.controller(), first.Begin())
	first.requirePaid(3)

	second := freshScene(t, c, 2)
	second.seeds = first.seeds
	d := second.controller()
	leader := second.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, []uint64{0, 1, 2}, second.adopted(), "before the first request")
	second.Ask("b", 2)
	second.runUntilStable(d, leader)
	second.requirePaid(2)
	require.Equal(t, []uint64{3, 4}, second.paidIndexes())
	second.requireOneEach()
	require.Empty(t, second.Status(), second.Detail())

	k := second.Machine.View().Key(first.Machine.View().Allocation("default", "a").GetKeys()[0])
	second.Propose(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: k.GetPubkey(), Fence: k.GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	second.Ask("c", 1)
	require.Equal(t, [][]byte{k.GetPubkey()}, second.Machine.View().Allocation("default", "c").GetKeys(),
		"it is handed out, without a deposit")
	// Its secret is derived, like that of any other key of the seed.
	next := second.Begin()
	require.NoError(t, second.controller().iterate(t.Context(), next))
	require.Len(t, second.adoptedKeys(), 3, "a later leader searches no more")
	second.requireOneEach()
}

func (s *scene) adoptedKeys() (keys []*fsmpb.Key) {
	for k := range s.Machine.View().Keys(nil) {
		if k.GetAdopted() != nil {
			keys = append(keys, k)
		}
	}
	return keys
}

// retireAdopted gives up the adopted keys, so that deposits no longer wait for a decision.
func (s *scene) retireAdopted() {
	s.t.Helper()
	require.Equal(s.t, string(waiting.AdoptedKeys), s.Status())
	retire := &fsmpb.RetireKeys{Reason: fsm.RetiredOperator, Force: true}
	for _, k := range s.adoptedKeys() {
		retire.Pubkeys = append(retire.Pubkeys, k.GetPubkey())
	}
	s.Propose(fsmpb.NewCommand(retire))
}

func fullSearch(cfg *Config) { cfg.shortSearch = false }

func TestSearchFindsRangesAtUsualStarts(t *testing.T) {
	t.Parallel()
	for name, existing := range map[string][]uint64{
		"from 30":          {30, 31},
		"ranges with gaps": {0, 77, 2000, 2001, 2050},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := freshScene(t, chaintest.NewChain(t), 1, fullSearch)
			s.deposited(existing...)
			s.Ask("a", 1)
			s.runUntilStable(s.controller(), s.Begin())
			require.Equal(t, existing, s.adopted())
			require.Equal(t, []uint64{slices.Max(existing) + 1}, s.paidIndexes())
			s.requirePaid(1)
		})
	}
}

func TestSearchPlanIsBounded(t *testing.T) {
	t.Parallel()
	indexes := nextIndexes(searchPlan(nil, nil, 0, true), 0, searchPerIteration)
	require.IsIncreasing(t, indexes)
	require.Less(t, len(indexes), 2200, "each index costs a derivation")
	require.Subset(t, indexes, []uint64{0, 137, 1000, 1500, 2048, 5000, 10_000, 10_019, 25_001, 100_000, 1_000_000})
	require.Subset(t, nextIndexes(searchPlan(nil, nil, 5001, true), 5001, searchPerIteration),
		[]uint64{5001, 6024, 105_001})
}

func TestSearchIsShortWithoutUnknownDeposits(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1, fullSearch)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	search := s.Machine.View().Meta().GetSeedSearch()
	require.True(t, search.GetDone())
	require.EqualValues(t, gapLimit, search.GetNextIndex())
}

func TestNamedStartIndexAfterTheSearch(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.StartIndexes = []uint64{123_456} })
	s.raiseLevel()
	s.deposited(123_460, 123_500)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, []uint64{123_460, 123_500}, s.adopted())
	require.NoError(t, s.Machine.View().Check())

	s.restore(s.backup())
	view := s.Machine.View()
	indexes := nextIndexes(searchPlan(view.Meta(), holesOf(view), 0, false), 0, 200_000)
	require.Subset(t, indexes, []uint64{0, 2047, 123_460, 123_501, 125_000, 223_501})
	require.Less(t, len(indexes), 5000, "a restore does not search the skipped indexes")
}

// Earlier versions searched only 20 indexes.
func TestKeyThatTheSearchMissedIsAdoptedWhenReached(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	freshScene(t, c, 1).deposited(1)
	s := newScene(t, c, 1)
	s.raiseLevel()
	s.deposited(2) // after the search, so the seed is in use elsewhere
	s.Ask("a", 3)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, []uint64{1}, s.adopted())
	s.retireAdopted()
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, []uint64{0, 3, 4}, s.paidIndexes())
	s.requirePaid(3)
}

func (s *scene) raiseLevel() {
	s.Propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
}

// All keys wait for the search, and the search waits until existing deposits are final.
func TestSearchWaitsForFinality(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	s.deposited(0)
	start := s.Head().Hash()
	s.deposited(1, 2)
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.SearchingSeed), s.Status(), s.Detail())
	require.Contains(t, s.Detail(), "key index 1 of the seed, in block 2, is not final")
	require.Equal(t, []uint64{0}, s.adopted())
	require.Empty(t, s.States(), "no key is generated")

	s.reorg(start, 4) // removes the deposits for 1 and 2
	s.existing -= 2
	s.runUntilStable(d, leader)
	s.confirm(d, leader)
	require.Equal(t, []uint64{0}, s.adopted())
	require.Equal(t, []uint64{1}, s.paidIndexes())
	s.requirePaid(1)
	s.requireOneEach()
}

// Keys generated without an execution client are searched before anything is signed. Keys with a
// deposit are removed from their requests.
func TestSearchAfterKeysWereGenerated(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.deposited(1, 3)
	cfg := s.cfg
	s.cfg = Config{}
	s.Ask("a", 2)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Equal(t, string(waiting.Unconfigured), s.Status())
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 2}, s.States())

	s.cfg = cfg
	d := s.controller()
	leader := s.Begin()
	leader.Before = func(cmd *fsmpb.Command) bool {
		if cmd.GetSignDeposits() != nil {
			require.True(t, s.Machine.View().Meta().GetSeedSearch().GetDone(), "signed before the search")
		}
		return true
	}
	s.runUntilStable(d, leader)
	require.Equal(t, []uint64{1, 3}, s.adopted())
	require.Equal(t, []uint64{0, 4}, s.paidIndexes())
	s.requirePaid(2)
	s.requireOneEach()
}

// Before the search is complete, no key gets a deposit or is retired because of an existing one.
func TestNothingIsSignedBeforeTheSearch(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	cfg := s.cfg
	s.cfg = Config{}
	s.Ask("a", 4)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	s.cfg = cfg
	s.deposited(3)
	for range 3 {
		s.mine()
	}
	s.deposited(1) // not final
	d := s.controller()
	leader := s.Begin()
	for range 2 {
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Equal(t, string(waiting.SearchingSeed), s.Status(), s.Detail())
		require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 4}, s.States())
		require.Zero(t, s.Machine.View().Meta().GetKeyCounts()[fsmpb.KeyState_KEY_STATE_RETIRED])
	}
	s.runUntilStable(d, leader)
	s.confirm(d, leader)
	require.Equal(t, []uint64{1, 3}, s.adopted())
	require.Equal(t, []uint64{0, 2, 4, 5}, s.paidIndexes())
	s.requirePaid(4)
	s.requireOneEach()
}

// Clusters from versions without the search find their own deposits, which does not change their
// keys.
func TestSearchIgnoresDepositsOfThisCluster(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	s.requirePaid(2)
	// A search on another chain makes the cluster forget that it has searched this one.
	forget := &fsmpb.AdoptKeys{Search: &fsmpb.SeedSearch{
		ChainId: 5, GenesisHash: make([]byte, 32), Contract: make([]byte, 20), Done: true,
	}}
	s.Propose(fsmpb.NewCommand(forget))
	s.runUntilStable(d, leader)
	require.True(t, s.Machine.View().Meta().GetSeedSearch().GetDone())
	require.Equal(t, uint64(chaintest.SimulatedChainID), s.Machine.View().Meta().GetSeedSearch().GetChainId())
	require.Empty(t, s.adopted())
	s.Ask("b", 1)
	s.runUntilStable(d, leader)
	s.requirePaid(3)
}

func TestNextLeaderContinuesTheSearch(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.deposited(10, 25, 40, 55, 70, 85)
	leader := s.Begin()
	leader.After = func(cmd *fsmpb.Command) bool { return cmd.GetAdoptKeys() == nil }
	require.ErrorIs(t, s.controller().iterate(t.Context(), leader), fsmtest.ErrOutcomeUnknown)
	to := s.Machine.View().Meta().GetSeedSearch().GetNextIndex()
	require.NotZero(t, to)
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, []uint64{10, 25, 40, 55, 70, 85}, s.adopted())
	require.Equal(t, []uint64{86}, s.paidIndexes())
	late := &fsmpb.AdoptKeys{FirstIndex: to, Search: &fsmpb.SeedSearch{ChainId: chaintest.SimulatedChainID, Done: true}}
	leader.After = nil
	_, err := leader.Propose(t.Context(), fsmpb.NewCommand(late))
	require.ErrorIs(t, err, fsm.Refused(fsm.StaleSession))
	s.requirePaid(1)
}

func TestSearchFollowsUnexplainedNonces(t *testing.T) {
	t.Parallel()
	const leap = fsm.IndexLeap
	r := &fsmpb.Restore{
		Number:     2,
		Open:       true,
		FirstIndex: leap + 1,
		NextIndex:  2*leap + 1,
		Gaps:       []*fsmpb.IndexRange{{From: 1, To: leap + 1}},
	}
	indexes := func(found uint64) []uint64 {
		return nextIndexes(searchPlan(&fsmpb.Meta{NextIndex: r.GetNextIndex(), Restore: r}, nil, found, false),
			found, leap)
	}
	require.Less(t, len(indexes(1)), 3*skipGap)
	require.NotContains(t, indexes(1), uint64(4*leap+1))

	r.SkippedNonces = 1
	require.Subset(t, indexes(1), []uint64{4*leap + 1, (maxRestoresSearched+1)*leap + 1})
	require.Less(t, len(indexes(1)), (maxRestoresSearched+3)*skipGap)
	require.Contains(t, indexes(4*leap+3000), uint64(5*leap+3000),
		"a later restore continued behind the keys that were found")
}
