package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func (m *member) passes(check string) bool {
	return slices.ContainsFunc(m.Checks(), func(c Check) bool { return c.Name == check && c.OK })
}

func TestLeaderOfAnotherNetworkOnlyKeepsTheClusterRunning(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		var running atomic.Bool
		onChain := OnOwnNetwork(ControllerFunc("chain", func(ctx context.Context, _ *Session) error {
			running.Store(true)
			defer running.Store(false)
			<-ctx.Done()
			return nil
		}))
		m := newCluster(t, 1, func(m *member) {
			m.cfg.Network = &fsmpb.Network{ChainId: 1}
			m.controllers = []Controller{onChain}
		}).leader()
		propose := func(c *fsmpb.Command) error {
			_, err := m.Propose(t.Context(), c)
			return err
		}
		record := func(chainID uint64) error {
			set := &fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: chainID}}
			return propose(fsmpb.NewCommand(set))
		}
		spares := fsmpb.NewCommand(&fsmpb.SetSpareKeys{Keys: 1})
		raise := &fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}
		require.NoError(t, propose(fsmpb.NewCommand(raise)))
		eventually(t, "the controller starts", running.Load)

		require.NoError(t, record(2))
		require.False(t, m.passes(NetworkCheck))
		require.True(t, m.Status().Unfit)
		require.ErrorIs(t, propose(spares), ErrWrongNetwork)
		require.NoError(t, propose(write("a")))
		eventually(t, "the controller stops", func() bool { return !running.Load() })
		require.Never(t, running.Load, 5*time.Second, 100*time.Millisecond)

		require.NoError(t, record(1))
		require.True(t, m.passes(NetworkCheck))
		require.NoError(t, propose(spares))
		eventually(t, "the controller starts again", running.Load)
	})
}

func TestNodeOnAnotherChainStaysReady(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newCluster(t, 1, func(m *member) {
			m.cfg.Network = &fsmpb.Network{ChainId: 1}
			m.cfg.CheckChain = func(*fsm.View) error { return errors.New("reset") }
		}).leader()
		require.True(t, m.passes(NetworkCheck))
		_, err := m.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.SetSpareKeys{Keys: 1}))
		require.ErrorIs(t, err, ErrWrongNetwork)
		_, err = m.Propose(t.Context(), write("a"))
		require.NoError(t, err)
	})
}
