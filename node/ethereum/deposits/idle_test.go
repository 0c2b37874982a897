package deposits

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/sleep"
)

// runNodes runs the index of each node and the leader's controller until the test ends, at the pace
// of a public network.
func (s *scene) runNodes(nodes int) (leader *Controller) {
	s.cfg.Poll = pollPublic
	ctx, stop := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	for range nodes {
		leader = s.controller()
		index := leader.Index()
		running.Go(func() { assert.NoError(s.t, index.Run(ctx, s.Machine.View)) })
	}
	session := s.Begin()
	running.Go(func() { assert.NoError(s.t, leader.Run(ctx, session)) })
	s.t.Cleanup(running.Wait)
	s.t.Cleanup(stop)
	s.wait(time.Minute + time.Second)
	return leader
}

func (s *scene) wait(d time.Duration) { require.NoError(s.t, sleep.For(s.t.Context(), d)) }

func TestIdleCallsPerDay(t *testing.T) {
	t.Parallel()
	const slot = 12 * time.Second
	for _, c := range []struct {
		nodes  int
		off    bool
		period time.Duration
		most   int64
	}{
		{3, true, idleIndexInterval, 20_000},
		{5, true, idleIndexInterval, 20_000},
		{3, false, 2 * 32 * slot, 170_000},
	} {
		chaintest.InVirtualTime(t, func(t *testing.T, chain *chaintest.Chain) {
			s := newScene(t, chain, 1)
			s.Ask("a", 1) // An earlier deposit adds calls that check the chain's history.
			s.runUntilStable(s.controller(), s.Begin())
			s.cfg.Off = c.off
			s.runNodes(c.nodes)
			var calls atomic.Int64
			s.Front.Refusing(func(chaintest.Call) bool {
				calls.Add(1)
				return false
			})
			for range c.period / slot {
				s.mine()
				s.wait(slot)
			}
			perDay := calls.Load() * int64(24*time.Hour) / int64(c.period)
			t.Logf("%d nodes, deposits off: %v, calls per day: %d", c.nodes, c.off, perDay)
			require.Empty(t, s.Status())
			require.LessOrEqual(t, perDay, c.most)
		})
	}
}

func TestIdleClusterStillReacts(t *testing.T) {
	t.Parallel()
	chaintest.InVirtualTime(t, func(t *testing.T, c *chaintest.Chain) {
		s := newScene(t, c, 1, func(cfg *Config) { cfg.Off = true })
		leader := s.runNodes(1)

		s.deposited(70)
		keys, err := publicKeys(t.Context(), mustSeed(t, s), []uint64{70})
		require.NoError(t, err)
		missing, err := leader.Index().Missing(t.Context(), []validator.PublicKey{validator.PublicKey(keys[0])})
		require.NoError(t, err)
		require.Empty(t, missing, "a preview sees the newest block")

		keys = s.importKeys(70, 71)
		s.wait(time.Second)
		require.False(t, fsm.WaitsForDeposit(s.Machine.View().Key(keys[0])), "an import is looked up at once")
		s.wait(time.Minute)
		s.deposited(71)
		s.wait(2 * pollPublic)
		require.False(t, fsm.WaitsForDeposit(s.Machine.View().Key(keys[1])), "an awaited deposit is seen at once")

		s.wait(time.Minute)
		s.Front.Hook(func([]string) bool { return false }, nil)
		s.wait(idleIterationInterval)
		require.EqualValues(t, waiting.ChainUnreachable, s.Status())
		s.Front.Hook(nil, nil)
		s.wait(maxIdleRetry)
		require.Empty(t, s.Status())
	})
}
