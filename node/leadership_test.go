package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestEveryLeadershipNotificationEndsTheSession(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var said []string
		n := 0
		start := func(context.Context) func() {
			n++
			mine := n
			said = append(said, fmt.Sprint("begin ", mine))
			return func() { said = append(said, fmt.Sprint("end ", mine)) }
		}
		ctx, cancel := context.WithCancel(t.Context())
		leading := make(chan bool)
		var running sync.WaitGroup
		running.Go(func() { watchLeadership(ctx, leading, start) })
		for _, notification := range []bool{false, true, true, false, false, true} {
			leading <- notification
		}
		cancel()
		running.Wait()
		require.Equal(t, []string{"begin 1", "end 1", "begin 2", "end 2", "begin 3", "end 3"}, said)
	})
}

func TestCommitIsRetriedWhileTheNodeLeads(t *testing.T) {
	t.Parallel()
	transfer := fmt.Errorf("x: %w", raft.ErrLeadershipTransferInProgress)
	for name, tc := range map[string]struct {
		err  error
		lost time.Duration // after which leadership is lost
		want error
		took time.Duration
	}{
		"done":      {nil, time.Hour, nil, 0},
		"stuck":     {transfer, time.Hour, raft.ErrLeadershipTransferInProgress, 20 * time.Second},
		"shut down": {raft.ErrRaftShutdown, time.Hour, raft.ErrRaftShutdown, 0},
		"leadership lost": {
			raft.ErrLeadershipLost, 100 * time.Millisecond, context.DeadlineExceeded, 100 * time.Millisecond,
		},
		"stuck, then lost": {transfer, time.Second, context.DeadlineExceeded, time.Second},
		"lost, told late":  {raft.ErrNotLeader, time.Minute, context.DeadlineExceeded, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				s, end := unprocessedSession(t)
				defer end()
				s.node.cfg.LeaseTimeout = 40 * time.Millisecond
				ctx, cancel := context.WithTimeout(t.Context(), tc.lost)
				defer cancel()
				began := time.Now()
				err := s.node.retryUntilCommitted(ctx, "test", func() error { return tc.err })
				if tc.want == nil {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, tc.want)
				}
				require.InDelta(t, tc.took, time.Since(began), float64(20*time.Millisecond))
			})
		})
	}
}

// Close stops an isolated leader although a controller waits for a proposal without a deadline.
func TestCloseWhileProposalsWait(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		var answers sync.Map
		isolated := make(chan struct{})
		controller := ControllerFunc("stubborn", func(ctx context.Context, s *Session) error {
			for i := range 7 {
				if i > 5 {
					<-isolated
				}
				//nolint:contextcheck // deaf on purpose
				_, err := s.Propose(context.WithoutCancel(t.Context()), write(strconv.Itoa(i)))
				if err != nil {
					answers.Store(s.Number(), err)
					return err
				}
			}
			<-ctx.Done() // This is a successor.
			return nil
		})
		c := newCluster(t, 3, func(m *member) { m.controllers = []Controller{controller} })
		leader := c.leader()
		session := leader.session.Load().Number()
		eventually(t, "controller works", func() bool { return leader.View().Member("5") != nil })
		for _, m := range c.others(leader) {
			c.wires.Set(leader.address, m.address, true)
		}
		close(isolated)
		synctest.Wait() // The next proposal waits for a quorum.
		began := time.Now()
		leader.down()
		require.Less(t, time.Since(began), enqueueTimeout, "something waited for a time-out")
		err, ok := answers.Load(session)
		require.True(t, ok, "the controller was not waited for")
		require.True(t, isAny(err.(error), ErrUnknownOutcome, ErrNotLeader))
	})
}

func TestControllerThatDoesNotStop(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		release := make(chan struct{})
		controller := ControllerFunc("deaf", func(context.Context, *Session) error { <-release; return nil })
		c := newCluster(t, 1, func(m *member) {
			m.controllers = []Controller{controller}
			m.cfg.CommitTimeout = 200 * time.Millisecond
		})
		m := c.leader()
		eventually(t, "controller runs", func() bool { return m.activeControllers() == "deaf" })
		err := m.Close()
		require.ErrorIs(t, err, errStuck)
		require.ErrorContains(t, err, "deaf")
		close(release)
		require.Equal(t, err, m.Close(), "closing again says the same")
		m.Node = nil
	})
}

func TestControllerIsStartedAgain(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		runs := make(chan uint64, 10)
		controller := ControllerFunc("weak", func(_ context.Context, s *Session) error {
			runs <- s.Number()
			return errors.New("stumbled")
		})
		c := newCluster(t, 1, func(m *member) { m.controllers = []Controller{controller} })
		first := <-runs
		require.Equal(t, first, <-runs)
		require.True(t, c.leader().journal.Has("stumbled"))
	})
}

func TestSealedNodeTransfersLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) {
			if m.cfg.Name != "n3" {
				m.sealer.seal("no key in " + m.cfg.Name)
			}
		})
		require.Equal(t, "n3", c.leader().Name())
		c.done("x")
		// The sealed members are elected, and transfer leadership back.
		for _, m := range c.members[:2] {
			eventually(t, "leadership transfer to "+m.Name(), func() bool {
				return c.members[2].raft.LeadershipTransferToServer(raft.ServerID(m.ID()),
					raft.ServerAddress(m.address)).Error() == nil
			})
			require.Equal(t, "n3", c.leader().Name())
		}
		require.True(t, c.members[0].journal.Has("no key in n1") || c.members[1].journal.Has("no key in n2"))
		for _, m := range c.members[:2] {
			require.Nil(t, m.session.Load())
			check := m.Checks()[4]
			require.False(t, check.OK)
			require.Equal(t, "no key in "+m.Name(), check.Detail)
		}
		c.agree() // they replicate
	})
}

func TestAllNodesSealed(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) { m.sealer.seal("no key at all") })
		eventually(t, "somebody says so", func() bool {
			for _, m := range c.members {
				if m.journal.Has("not eligible to lead") && m.journal.Has("no key at all") {
					return true
				}
			}
			return false
		})
		var leader *member
		eventually(t, "raft leads", func() bool {
			for _, m := range c.members {
				if m.raft.State() == raft.Leader {
					leader = m
				}
			}
			return leader != nil
		})
		for _, m := range c.members {
			require.Nil(t, m.session.Load())
			require.Empty(t, m.Status().LeaderAPI)
		}
		for _, m := range c.members {
			m.sealer.unseal() // its key is available again
		}
		c.done("x")
	})
}

// If all nodes are sealed, they must not cause endless elections.
func TestSealedNodesDoNotCauseEndlessElections(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		n := &Node{cfg: Config{HeartbeatTimeout: 100 * time.Millisecond}}
		attempts := 0
		//nolint:forbidigo // fake time
		for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(10 * time.Millisecond) {
			if n.transferDue() {
				attempts++
			}
		}
		require.Greater(t, attempts, 10)
		require.Less(t, attempts, 25)
		time.Sleep(time.Minute) //nolint:forbidigo // fake time
		require.True(t, n.transferDue(), "after a long time at once")
	})
}

func TestSessionKnowsWhenThereWasNoLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		only := c.leader()
		from, _ := only.session.Load().WithoutLeader()
		require.Zero(t, from, "no leader came before the first")

		working := time.Now()
		c.done("last")
		only.down()
		stopped := time.Now()
		only.up()
		from, to := c.leader().session.Load().WithoutLeader()
		require.WithinRange(t, from, working, stopped)
		require.WithinRange(t, to, stopped, time.Now())
	})
}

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
					_ = m.raft.LeadershipTransferToServer(raft.ServerID(n.ID()),
						raft.ServerAddress(n.link.Advertised())).Error()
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

// restore restores a backup on the leader and waits for the next session.
func (c *testCluster) restore(leader *member, data []byte) {
	c.t.Helper()
	sum := sha256.Sum256(data)
	m := fsm.New()
	require.NoError(c.t, m.Restore(bytes.NewReader(data)))
	_, err := leader.Propose(c.t.Context(),
		fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: data}))
	require.NoError(c.t, err)
	_, err = leader.Propose(c.t.Context(), fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: "r",
		Sha256:    sum[:],
		Index:     m.View().Meta().GetAppliedIndex(),
		ClusterId: m.View().Meta().GetClusterId(),
		Force:     true,
		Replaces:  leader.View().Meta().GetClusterId(),
	}))
	require.NoError(c.t, err)
}

// After a restore of another cluster's backup, the same leader starts a new session without earlier
// decisions. All nodes get the same state, including one that was stopped meanwhile.
func TestNewSessionAfterARestore(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		started := make(chan uint64, 100)
		controller := ControllerFunc("watch", func(ctx context.Context, s *Session) error {
			started <- s.View().Meta().GetRestore().GetNumber()
			<-ctx.Done()
			return nil
		})
		c := newCluster(t, 3, func(m *member) { m.controllers = []Controller{controller} })
		leader := c.leader()
		_, err := leader.Propose(t.Context(),
			fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
		require.NoError(t, err)
		unreachable := c.members[0]
		if unreachable == leader {
			unreachable = c.members[1]
		}
		before := leader.ClusterID()
		unreachable.down()

		other := newCluster(t, 1)
		from := other.leader()
		var data bytes.Buffer
		_, err = from.View().WriteTo(&data)
		require.NoError(t, err)
		late := leader.session.Load()
		term := leader.View().Meta().GetSession()
		c.restore(leader, data.Bytes())

		eventually(t, "a session after the restore", func() bool {
			s := leader.session.Load()
			return s != nil && s != late && leader.View().Meta().GetSession() == s.Number()
		})
		require.Equal(t, term, leader.View().Meta().GetSession(), "of the same term")
		_, err = late.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 1}))
		require.ErrorIs(t, err, ErrNotLeader, "the previous session has ended")
		_, err = leader.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 1}))
		require.NoError(t, err)
		require.NoError(t, leader.Barrier(t.Context()))
		require.Equal(t, uint64(0), <-started)
		require.Equal(t, uint64(1), <-started, "controllers start again, with the restored state")

		unreachable.up()
		for _, m := range c.members {
			eventually(t, "the backup's cluster on every node", func() bool {
				return m.ClusterID() == from.ClusterID()
			})
			eventually(t, "the same state", func() bool { return m.View().Hash() == leader.View().Hash() })
		}
		require.NotEqual(t, before, leader.ClusterID())
		require.NoError(t, leader.RecordJoined())
		written, _ := leader.folder.Cluster()
		require.Equal(t, from.ClusterID(), written)
		require.False(t, leader.journal.Has("leadership session failed"))
	})
}
