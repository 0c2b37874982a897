package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestHangingControllerDoesNotDelayTheNextSession(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		release := make(chan struct{})
		late := make(chan error, 1)
		var runs atomic.Int64
		var first atomic.Pointer[Node]
		controller := ControllerFunc("hanging", func(ctx context.Context, s *Session) error {
			if first.CompareAndSwap(nil, s.node) {
				<-release
				_, err := s.node.Propose(ctx, write("late"))
				late <- err
			} else if first.Load() == s.node {
				runs.Add(1)
			}
			<-ctx.Done()
			return nil
		})
		c := newCluster(t, 3, func(m *member) {
			m.controllers = []Controller{controller}
			m.cfg.CommitTimeout = time.Hour
		})
		eventually(t, "controller runs", func() bool { return first.Load() != nil })
		n := first.Load()
		term := n.raft.CurrentTerm()
		eventually(t, "a later session on the same node", func() bool {
			if s := n.session.Load(); s != nil && s.Number() > term {
				return true
			}
			for _, m := range c.members {
				switch {
				case !m.Leads():
				case m.Node == n:
					_ = m.raft.LeadershipTransfer().Error()
				default:
					_ = m.raft.LeadershipTransferToServer(raft.ServerID(n.ID()), raft.ServerAddress(n.link.Advertised())).Error()
				}
			}
			return false
		})
		c.done("x")
		require.Zero(t, runs.Load(), "two runs of one controller overlap")

		close(release)
		require.Error(t, <-late)
		eventually(t, "controller runs again", func() bool { return runs.Load() > 0 })
		c.done("y")
		require.Nil(t, n.View().Member("late"), "a decision of the ended session was committed")
	})
}
