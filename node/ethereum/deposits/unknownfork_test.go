package deposits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestUnknownForkStopsDepositsOnceUntilTheyAreResumed(t *testing.T) {
	t.Parallel()
	var forks watcher.ForkCheck
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.CheckForks = func() watcher.ForkCheck { return forks }
	})
	s.RaiseFeatureLevel()
	d := s.controller()
	leader := s.Begin()
	requireUnpaid := func(code waiting.Code) {
		t.Helper()
		before := s.Nonce(s.address())
		for range 5 {
			require.NoError(t, d.iterate(t.Context(), leader))
			s.mine()
		}
		require.Equal(t, string(code), s.Status())
		require.Equal(t, before, s.Nonce(s.address()))
	}
	s.Ask("a", 1)
	requireUnpaid(waiting.BeaconUnreachable)

	forks = watcher.ForkCheck{Asked: true, Answered: true, Unknown: []string{"Izar"}}
	requireUnpaid(waiting.Stopped)
	require.Contains(t, s.Detail(), "unknown fork, Izar")
	forks.Unknown = nil // The next leader's beacon node may know less.
	d = s.controller()
	leader = s.Begin()
	requireUnpaid(waiting.Stopped)

	forks.Unknown = []string{"Izar"}
	s.Resume()
	s.confirm(d, leader)
	require.Equal(t, s.existing+1, s.Count())

	forks.Unknown = []string{"Izar", "Zeta"}
	s.Ask("b", 1)
	requireUnpaid(waiting.Stopped)
	require.Contains(t, s.Detail(), "Zeta")
	require.NoError(t, s.Machine.View().Check())
}
