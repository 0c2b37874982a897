package deposits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	planned = fsmpb.DepositState_DEPOSIT_STATE_PLANNED
	signed  = fsmpb.DepositState_DEPOSIT_STATE_SIGNED
	sentOff = fsmpb.DepositState_DEPOSIT_STATE_SENT
	final   = fsmpb.DepositState_DEPOSIT_STATE_FINAL
)

// hours advances the cluster time.
func (s *scene) hours(n int) {
	s.t.Helper()
	for range n * 60 {
		s.Propose(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: fsm.MaxTickMS}))
	}
}

// The limit survives leader changes, and the reason contains the time of the next deposit.
func TestDailyLimitSurvivesLeaderChanges(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.MaxPerDay = 3
		cfg.InFlight = 2
		cfg.Now = func() time.Time { return time.Date(2030, 1, 1, 10, 0, 1, 0, time.UTC) }
	})
	s.hours(30)
	s.Ask("a", 2)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, map[fsmpb.DepositState]int{final: 2}, s.States())
	require.Empty(t, s.Status())

	s.hours(4)
	s.Ask("b", 5)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, map[fsmpb.DepositState]int{final: 3, planned: 4}, s.States(), "three a day")
	require.Equal(t, string(waiting.DailyLimit), s.Status())
	require.Contains(t, s.Detail(), "--max-deposits-per-day 3")
	require.Contains(t, s.Detail(), "2030-01-02 06:01 UTC", "20 hours from now, rounded up")
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, 4, s.States()[planned], "a new leader resets the count")
	s.cfg.MaxPerDay = 1
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Contains(t, s.Detail(), "2030-01-02 10:01 UTC", "the last of them must be a day old too")
	s.cfg.MaxPerDay = 3

	s.hours(20)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, map[fsmpb.DepositState]int{final: 5, planned: 2}, s.States(), "two are a day old, one is not")
	s.cfg.MaxPerDay = 0
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(7)
	require.Empty(t, s.Status())
}

func TestReplacementsDoNotCountForTheDailyLimit(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.MaxPerDay = 1
		cfg.ReplaceAfter = 1
		cfg.Confirmations = 3
	})
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	for range 3 {
		s.Backend.Commit() // so that there are final blocks
	}
	s.Front.Refusing(s.cheap)
	for range 3 {
		require.NoError(t, d.iterate(t.Context(), leader))
		s.mine()
	}
	require.Len(t, s.only().GetAttempts(), 2)
	s.Front.Refusing(nil)
	s.confirm(d, leader)
	s.requirePaid(1)
}

// With deposits disabled nothing is generated or signed, but signed deposits are completed.
func TestDepositsOffCompletesOnlySignedOnes(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.InFlight = 1 })
	s.Ask("a", 2)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Equal(t, map[fsmpb.DepositState]int{sentOff: 1, planned: 1}, s.States())

	s.cfg.Off = true
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, map[fsmpb.DepositState]int{final: 1, planned: 1}, s.States())
	require.Equal(t, string(waiting.DepositsOff), s.Status())
	require.Contains(t, s.Detail(), "--deposits off")
	require.True(t, s.Machine.View().DepositStatus().GetFunds().GetDepositsOff())
	s.Ask("b", 3)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, 3, s.Machine.View().Shortfall(), "keys without deposits are generated")

	s.cfg.Off = false
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(5)
	require.Empty(t, s.Status())
}

// The reason is deposits-off, not deposits-unconfigured.
func TestDepositsOffWithoutAChain(t *testing.T) {
	t.Parallel()
	s := &scene{Cluster: statetest.NewCluster(t), t: t, cfg: Config{Off: true}}
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Empty(t, s.Status(), "no request waits")
	s.Ask("a", 1)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Equal(t, string(waiting.DepositsOff), s.Status())
	require.Empty(t, s.States())
}
