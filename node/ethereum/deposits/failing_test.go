package deposits

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestRepeatedErrorIsReported(t *testing.T) {
	t.Parallel()
	chaintest.InVirtualTime(t, func(t *testing.T, c *chaintest.Chain) {
		s := newScene(t, c, 1, func(cfg *Config) { cfg.Poll = 20 * time.Millisecond })
		s.Ask("x", 2)
		d := s.controller()
		leader := s.Begin()
		var broken atomic.Bool
		broken.Store(true)
		leader.Before = func(cmd *fsmpb.Command) bool { return cmd.GetSignDeposits() == nil || !broken.Load() }
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); _ = d.Run(ctx, leader) }()
		defer func() { stop(); <-done }()

		require.Eventually(t, func() bool { return s.Status() == string(waiting.Failing) }, 100*s.cfg.Poll, s.cfg.Poll)
		require.Contains(t, s.Detail(), "log 2 signed deposits")
		broken.Store(false)
		require.Eventually(t, func() bool {
			c.Backend.Commit()
			return s.Status() == "" && len(s.Events()) == 2
		}, 100*s.cfg.Poll, s.cfg.Poll)
	})
}
