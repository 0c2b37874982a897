package deposits

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// patience is the timeout of waits in tests.
const patience = 30 * time.Second

func TestKeyGetsNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	chaintest.OnEachFork(t, func(t *testing.T, c *chaintest.Chain) {
		s := freshScene(t, c, 1)
		s.Ask("a", 12)
		s.Ask("b", 8)
		d := s.controller()
		leader := s.Begin()

		require.NoError(t, d.iterate(t.Context(), leader))
		require.Equal(t, map[fsmpb.DepositState]int{
			fsmpb.DepositState_DEPOSIT_STATE_SENT: 16, fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 4,
		}, s.States(), "status %s", s.Detail())

		s.runUntilStable(d, leader)
		s.requirePaid(20)
		require.Empty(t, s.Status())
		require.Len(t, s.Machine.View().Allocation("default", "a").GetKeys(), 12)
		require.Len(t, s.Machine.View().Allocation("default", "b").GetKeys(), 8)
		for deposit := range s.Machine.View().Deposits(nil) {
			key := s.Machine.View().Key(deposit.GetPubkey())
			credentials, err := s.cfg.Withdrawal.credentials(mustSeed(t, s), key.GetIndex())
			require.NoError(t, err)
			require.Equal(t, credentials[:], deposit.GetCredentials())
		}
	})
}

func mustSeed(t *testing.T, s *scene) *validator.Seed {
	t.Helper()
	seed, err := s.seeds.Seed(t.Context())
	require.NoError(t, err)
	return seed
}

// More deposits are in flight than fit into one JSON-RPC batch.
func TestManyDepositsInFlight(t *testing.T) {
	t.Parallel()
	const keys = 120
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.InFlight = keys
		cfg.AmountGwei = validator.MinDepositGwei
		cfg.Withdrawal = Withdrawal{Kind: Compounding, To: [20]byte{7}}
	})
	s.Ask("a", keys)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_FINAL: keys}, s.States(), s.Detail())
	require.Equal(t, uint64(keys), s.Count())
}

// Without a chain, one iteration generates keys with several commands.
func TestGenerateManyKeys(t *testing.T) {
	t.Parallel()
	s := &scene{Cluster: statetest.NewCluster(t), t: t}
	const keys = 2*generateChunk + 1
	s.Ask("a", keys)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: keys}, s.States())
	require.Equal(t, uint64(keys), s.Machine.View().Meta().GetNextIndex())
	for i, pubkey := range s.Machine.View().Request("default", "a").GetReserved() {
		key, err := mustSeed(t, s).SigningKey(uint64(i))
		require.NoError(t, err)
		require.Equal(t, key.PublicKey(), validator.PublicKey(pubkey))
	}
}

// Run handles requests that arrive while it runs, and ends with its context.
func TestRunHandlesRequestsUntilItsContextEnds(t *testing.T) {
	t.Parallel()
	chaintest.InVirtualTime(t, func(t *testing.T, c *chaintest.Chain) {
		registry := prometheus.NewPedanticRegistry()
		s := freshScene(t, c, 1, func(cfg *Config) { cfg.Metrics = registry })
		d := s.controller()
		leader := s.Begin()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- d.Run(ctx, leader) }()
		for n, pod := range []string{"a", "b"} {
			s.Ask(pod, 2)
			require.Eventually(t, func() bool {
				s.mine()
				return s.States()[fsmpb.DepositState_DEPOSIT_STATE_FINAL] == 2*(n+1)
			}, 100*s.cfg.Poll, s.cfg.Poll)
		}
		require.InDelta(t, 1, testutil.ToFloat64(d.metrics.Up), 0)
		require.Positive(t, testutil.ToFloat64(d.metrics.balance))
		problems, err := testutil.GatherAndLint(registry)
		require.NoError(t, err)
		require.Empty(t, problems)

		stop()
		require.NoError(t, <-ended)
		require.Zero(t, testutil.CollectAndCount(d.metrics.balance), "a follower has values of the leader")
		s.requirePaid(4)
	})
}

// A status whose text changes in every iteration is not proposed in every iteration.
func TestStatusUpdatesAreLimited(t *testing.T) {
	t.Parallel()
	now := time.Unix(0, 0)
	s := newScene(t, chaintest.NewChain(t), chaintest.PoorAccount, func(cfg *Config) {
		cfg.Now = func() time.Time { return now }
	})
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	before := s.Detail()
	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(1), nil)
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, before, s.Detail())
	now = now.Add(detailInterval)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.NotEqual(t, before, s.Detail())
	require.Contains(t, s.Detail(), "has 1 ETH")
}

func TestMetricsCannotBeRegisteredTwice(t *testing.T) {
	t.Parallel()
	cfg := Config{Metrics: prometheus.NewRegistry()}
	_, err := New(cfg, seeds{})
	require.NoError(t, err)
	_, err = New(cfg, seeds{})
	require.Error(t, err)
}
