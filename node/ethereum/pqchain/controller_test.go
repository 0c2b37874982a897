package pqchain

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

func TestNothingIsAskedWithoutAReason(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag, func(s *scene) { s.cfg.SchedulesHeze = func() bool { return false } })
	pubkey := s.ours(alice)
	asked := s.chain.Front.Asked()
	s.controller.step(t.Context(), s.reader)
	require.Empty(t, asked())
	require.Empty(t, s.beacon.Take(""))
	require.Zero(t, testutil.CollectAndCount(s.controller.up))

	(&statetest.Izar{State: s.State}).Assign(pubkey)
	s.controller.step(t.Context(), s.reader)
	require.Contains(t, asked(), "eth_config")
}

func TestOlderFeatureLevelIsRefused(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	s.session = fsmtest.New("c").Session()
	asked := s.chain.Front.Asked()
	s.run()
	require.ErrorIs(t, s.controller.Refresh(t.Context()), errLevel)
	require.Empty(t, asked())
}

func TestNoContractIsAProblemOnlyFromHezeOn(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka)
	stop := s.run()
	c := s.controller
	require.NoError(t, c.Refresh(t.Context()))
	users, err := c.UsersOf(t.Context(), []leanxmss.Parameter{{1}})
	require.NoError(t, err)
	require.Empty(t, users)
	_, err = c.Contract(t.Context())
	require.ErrorIs(t, err, errNoContract)
	require.ErrorIs(t, c.ReadLogs(t.Context()), errNoContract)
	require.InDelta(t, 1, testutil.ToFloat64(c.up), 0)

	s.finalize()
	require.ErrorIs(t, c.Refresh(t.Context()), errNoContract)
	text, since := c.Problem()
	require.Contains(t, text, "--pq-contract")
	require.NotZero(t, since)
	require.Zero(t, testutil.ToFloat64(c.up))
	stop()
	text, _ = c.Problem()
	require.Empty(t, text)
}

func TestUsersComeFromLogsAndFromTheState(t *testing.T) {
	t.Parallel()
	for _, hasLogs := range []bool{true, false} {
		s := newScene(t, chaintest.Crossing)
		if !hasLogs {
			withoutExecution(s)
			s.newLeader()
		}
		first, second := s.foreign(bob), s.foreign(bob)
		used := leanxmss.PublicKey(s.register(bob, first, 1).GetPublicKey()).Parameter()
		s.register(bob, second, 1)
		s.register(bob, s.foreign(bob), 2)
		s.finalize()
		s.run()
		want := [][]byte{first}
		if hasLogs {
			want = append(want, second)
		}
		for range 2 {
			users, err := s.controller.UsersOf(t.Context(), []leanxmss.Parameter{used, {1}})
			require.NoError(t, err)
			require.Equal(t, map[leanxmss.Parameter][][]byte{used: want}, users)
		}
		require.Equal(t, 1, s.stateReads())

		s.beacon.Set(func(n *beacontest.Node) { n.Down = true })
		_, err := s.controller.UsersOf(t.Context(), []leanxmss.Parameter{{1}})
		require.Equal(t, hasLogs, err == nil, "%v", err)
	}
}

func TestLogsAreReadWithoutTheBeaconNode(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	source := s.ours(alice)
	s.beacon.Set(func(n *beacontest.Node) { n.Down = true })
	s.run()
	request := s.consolidate(alice, source, s.foreign(alice))
	require.NoError(t, s.controller.ReadLogs(t.Context()))
	s.requireRow(source, request, nil)
	address, err := s.controller.Contract(t.Context())
	require.NoError(t, err)
	require.Equal(t, s.contract[:], address)
	require.Error(t, s.controller.Refresh(t.Context()))
}

func TestHangingNodeHoldsNeitherACallerNorTheSession(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.beacon.Set(func(n *beacontest.Node) { n.Hangs, n.Before = true, cancel })
	stop := s.run()
	require.ErrorIs(t, s.controller.Refresh(ctx), context.Canceled)
	stop()
}

// A leader ends before or after each proposal, with more rows than one command takes.
func TestCrashBetweenProposalsLosesNothing(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	target := s.ours(alice)
	key := s.register(alice, target, 1)
	sources := make([][]byte, fsm.MaxPQBatch+4)
	for i := range sources {
		sources[i] = s.ours(alice)
		s.queue(alice, sources[i], target)
	}
	s.chain.Backend.Commit()
	s.finalize()
	s.beacon.Set(func(n *beacontest.Node) { n.IgnoreRules = true })
	require.Len(t, s.chain.PQLogs(s.contract), len(sources)+1)

	crashes := 0
	for ; ; crashes++ {
		s.newLeader()
		isAlive := true
		s.session.Before = func(*fsmpb.Command) bool { return isAlive && crashes%2 == 1 }
		s.session.After = func(*fsmpb.Command) bool {
			isAlive = false
			return false
		}
		if s.try(routine) == nil {
			break
		}
		for _, source := range sources {
			isRecorded := s.row(source) != nil
			require.True(t, isRecorded || s.View().PQChain() == nil, "the position is ahead of the rows")
			require.True(t, !isRecorded || s.row(target).GetAsTarget() != nil, "a source is ahead of its target")
			require.Empty(t, s.ignored(source))
		}
	}
	require.Equal(t, 8, crashes)
	s.requireRow(target, key, key)
	for _, source := range sources {
		s.requireRow(source, &fsmpb.PQRequest{Target: target}, &fsmpb.PQRequest{Target: target})
	}
}

func TestChainIsReadAgainAfterARestore(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	seen, unseen := s.ours(alice), s.ours(alice)
	s.round()
	restore := s.backUp()
	first := s.register(alice, seen, 1)
	s.finalize()
	s.round()
	second := s.register(alice, unseen, 2)
	s.finalize()

	restore()
	require.Nil(t, s.View().PQChain())
	s.round()
	s.requireRow(seen, first, first)
	s.requireRow(unseen, second, second)
	require.Equal(t, s.contract[:], s.View().PQChain().GetContract())
}

// The transaction has no log here, so that no changed row carries the position along.
func TestFinalTransactionOfTheFundingAccountAdvancesThePosition(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	pubkey := s.ours(alice)
	(&statetest.Izar{State: s.State}).Build(pubkey)
	account := s.View().OwnerOf(s.View().Key(pubkey))
	s.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{Account: &fsmpb.Account{
		ChainId: chaintest.SimulatedChainID, GenesisHash: s.chain.Head().Hash().Bytes(), Address: account,
	}}))
	s.round()
	s.Must(fsmpb.NewCommand(&fsmpb.IssuePQRequests{
		Orders:  []*fsmpb.PQOrder{{Pubkey: pubkey, Request: statetest.KeyRequest(pubkey, 0)}},
		ChainId: chaintest.SimulatedChainID, Account: account, Contract: s.contract[:],
	}))
	id, hash := s.row(pubkey).GetIssued().GetStakeChange(), make([]byte, 32)
	s.Must(fsmpb.NewCommand(&fsmpb.SignStakeChange{Id: id, Attempt: &fsmpb.Attempt{TxHash: hash, Raw: []byte{1}}}))
	s.growTo(3)
	s.round()
	require.Zero(t, s.View().PQChain().GetLogsBlock())
	s.Must(fsmpb.NewCommand(&fsmpb.FinishStakeChange{
		Id: id, From: fsmpb.StakeChange_STATE_PENDING, To: fsmpb.StakeChange_STATE_FINAL, TxHash: hash, BlockNumber: 3,
	}))
	require.NotNil(t, s.View().PQRequestInFlight(s.row(pubkey)))
	s.round()
	require.Nil(t, s.View().PQRequestInFlight(s.row(pubkey)))
}

func TestStrangersKeyCountsOnlyWithTheSameRoot(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	own, twin := s.ours(alice), s.foreign(alice)
	key := leanxmss.PublicKey(s.register(alice, own, 1).GetPublicKey())
	s.register(alice, twin, 1)
	s.round()
	other := key
	other[len(other)-1]++
	logs := s.reader.execution.counted
	logs.keys = append(logs.keys, sentKey{key: other, pubkey: [48]byte(s.foreign(bob))})
	users, err := s.reader.usersOf(t.Context(), map[leanxmss.Parameter]bool{key.Parameter(): true})
	require.NoError(t, err)
	require.Equal(t, [][]byte{own, twin}, users[key.Parameter()])
}

func TestLogsOfAPrunedClientDoNotStandInForTheState(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	s.register(bob, s.foreign(bob), 1)
	s.finalize()
	s.chain.Front.Prune(5)
	s.beacon.Set(func(n *beacontest.Node) { n.Down = true })
	s.run()
	_, err := s.controller.Contract(t.Context())
	require.ErrorContains(t, err, "has dropped blocks")
	_, err = s.controller.UsersOf(t.Context(), []leanxmss.Parameter{{1}})
	require.Error(t, err)
}

func TestOtherOwnerInTheClusterCannotClaimAKey(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	own, other := s.ours(alice), s.ours(bob)
	key := leanxmss.PublicKey(s.register(alice, own, 1).GetPublicKey())
	s.round()
	s.Must(fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
		Parameter: key[:20], Pubkey: own, Scheme: fsm.PQScheme, ChainId: 1, LogLeaves: 1, Sealed: []byte{1},
	}}))
	claimed := key
	claimed[len(claimed)-1]++
	s.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{
		{Pubkey: other, Sent: &fsmpb.SentPQRequest{Request: &fsmpb.PQRequest{PublicKey: claimed[:]}}},
	}}))
	logs := s.reader.execution.counted
	logs.keys = append(logs.keys, sentKey{key: claimed, pubkey: [48]byte(other)})
	users, err := s.reader.usersOf(t.Context(), map[leanxmss.Parameter]bool{key.Parameter(): true})
	require.NoError(t, err)
	require.Equal(t, [][]byte{own}, users[key.Parameter()])
}
