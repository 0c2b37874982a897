package deposits

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// spares checks the numbers of spare keys that are free, being deposited, and planned.
func (s *scene) spares(free, onTheirWay, planned int) {
	s.t.Helper()
	got := s.Machine.View().Spares()
	require.Equal(s.t, []int{free, onTheirWay, planned}, []int{got.Free, got.OnTheirWay, got.Planned},
		"free, on their way, planned: %s",
		s.Detail())
	require.NoError(s.t, s.Machine.View().Check())
}

// Spare keys are created in advance, and again when requests have used them.
func TestSpareKeysAreReplenished(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.SpareKeys = 3
		cfg.InFlight = 2
	})
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.spares(0, 2, 1)
	s.runUntilStable(d, leader)
	s.spares(3, 0, 0)
	s.requirePaid(3)

	s.Ask("a", 2)
	require.Len(t, s.Machine.View().Allocation("default", "a").GetKeys(), 2, "without waiting for a chain")
	s.runUntilStable(d, leader)
	s.spares(3, 0, 0)
	s.requirePaid(5)

	s.Propose(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "default", Pod: "a", Fence: s.Machine.View().Allocation("default", "a").GetFence(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	s.Ask("b", 1)
	s.runUntilStable(d, leader)
	s.spares(4, 0, 0)
	s.requirePaid(5)

	s.cfg.SpareKeys = 0
	s.runUntilStable(s.controller(), s.Begin())
	s.spares(4, 0, 0)
	require.Zero(t, s.Machine.View().DepositStatus().GetSpareKeys())
}

// With a daily limit, requests get their deposits before spare keys.
func TestSpareKeysComeLast(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.SpareKeys = 3
		cfg.MaxPerDay = 4
	})
	s.Ask("a", 3)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Len(t, s.Machine.View().Allocation("default", "a").GetKeys(), 3)
	s.spares(1, 0, 2)
	require.Equal(t, string(waiting.DailyLimit), s.Status())
	s.hours(24)
	s.Ask("b", 4)
	s.runUntilStable(d, leader)
	require.Len(t, s.Machine.View().Allocation("default", "b").GetKeys(), 4)
	s.spares(1, 0, 2)

	// After a lower setting, planned spare keys get no deposits.
	s.cfg.SpareKeys = 1
	s.runUntilStable(s.controller(), s.Begin())
	s.spares(1, 0, 0)
	s.requirePaid(8)
}

// There are no spare keys if deposits are disabled or there is no chain.
func TestNoSpareKeys(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.SpareKeys = 2
		cfg.InFlight = 1
	})
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	s.spares(0, 1, 1)
	s.cfg.Off = true
	s.runUntilStable(s.controller(), s.Begin())
	s.spares(1, 0, 0)
	require.Empty(t, s.Status())
	s.cfg = Config{SpareKeys: 2}
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Zero(t, s.Machine.View().DepositStatus().GetSpareKeys())
}

func TestRunReplacesSpareKeys(t *testing.T) {
	t.Parallel()
	chaintest.InVirtualTime(t, func(t *testing.T, c *chaintest.Chain) {
		s := newScene(t, c, 1, func(cfg *Config) {
			cfg.SpareKeys = 2
			cfg.Poll = 50 * time.Millisecond
		})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		d := s.controller()
		leader := s.Begin()
		go func() { ended <- d.Run(ctx, leader) }()
		for _, pod := range []string{"a", "b"} {
			require.Eventually(t, func() bool {
				s.mine()
				return s.Machine.View().Spares() == fsm.Spares{Wanted: 2, Free: 2}
			}, 100*s.cfg.Poll, s.cfg.Poll)
			s.Ask(pod, 2)
		}
		stop()
		require.NoError(t, <-ended)
	})
}

func TestMissingSpareKeysAreWork(t *testing.T) {
	t.Parallel()
	c := statetest.NewCluster(t)
	require.False(t, hasWork(c.Machine.View()))
	c.Propose(fsmpb.NewCommand(&fsmpb.SetSpareKeys{Keys: 1}))
	require.True(t, hasWork(c.Machine.View()), "a key is to be made for the pool")
}

func TestSpareKeysLimit(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	for _, n := range []int{-1, fsm.MaxSpareKeys + 1} {
		s.cfg.SpareKeys = n
		require.ErrorIs(t, s.cfg.Check(), ErrConfig)
	}
}
