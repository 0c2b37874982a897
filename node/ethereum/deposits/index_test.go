package deposits

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestFollowerUpdatesItsIndex(t *testing.T) {
	t.Parallel()
	chaintest.InVirtualTime(t, func(t *testing.T, c *chaintest.Chain) {
		registry := prometheus.NewPedanticRegistry()
		s := newScene(t, c, 1, func(cfg *Config) { cfg.Metrics = registry })
		s.History(2)
		d := s.controller()
		require.Equal(t, depositindex.Status{}, d.Index().Status())
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- d.Index().Run(ctx, s.Machine.View) }()
		want := depositindex.Status{NextBlock: 3, Head: 2, Events: 2, Complete: true}
		require.Eventually(t, func() bool { return d.Index().Status() == want }, 100*s.cfg.Poll, s.cfg.Poll)
		s.History(1)
		want = depositindex.Status{NextBlock: 4, Head: 3, Events: 3, Complete: true}
		// the same key again, in another block
		require.Eventually(t, func() bool { return d.Index().Status() == want }, 100*s.cfg.Poll, s.cfg.Poll)
		require.NoError(t, testutil.GatherAndCompare(registry, strings.NewReader(`
# HELP keysteward_deposit_events_next_block First block that is not in this node's deposit index.
# TYPE keysteward_deposit_events_next_block gauge
keysteward_deposit_events_next_block 4
`), "keysteward_deposit_events_next_block"))
		problems, err := testutil.GatherAndLint(registry)
		require.NoError(t, err)
		require.Empty(t, problems)

		s.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_chainId" })
		require.Eventually(t, func() bool {
			return d.Index().Status().Code == waiting.ChainUnreachable
		}, 100*s.cfg.Poll, s.cfg.Poll)
		require.False(t, d.Index().Status().Complete)
		stop()
		require.NoError(t, <-ended)
		require.NoError(t, d.Index().Close())
		_, err = d.Index().Seen([48]byte{1})
		w := (*waiting.Reason)(nil)
		require.ErrorAs(t, err, &w)
		require.Equal(t, waiting.IndexFailed, w.Code)
		require.Contains(t, w.Detail, "not open")
	})
}

func TestNothingIsSignedWhileTheIndexFails(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader)) // the file is open
	s = newScene(t, s.Chain, 2, func(cfg *Config) { cfg.IndexFile = filepath.Join(t.TempDir(), "no", "file") })
	s.Ask("a", 1)
	d = s.controller()
	leader = s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.IndexFailed), s.Status(), s.Detail())
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_PLANNED, s.only().GetState())
	require.Zero(t, s.Nonce(s.address()))
}
