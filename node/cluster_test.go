package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// These tests prove that the members reach the same state, and keep every committed write, through
// restarts, changes of leader, partitions and a lost disk. They also prove that a node that does
// not lead accepts no write.
//
// They run real nodes with real Raft and data folders in one process. The network is simulated, so
// a test can cut it, and the time is virtual ([rafttest.Run]), so a busy machine causes no timeout.

func TestReplicasHaveTheSameState(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range 20 {
			c.done(fmt.Sprint("a", i))
		}
		c.agree()
		for _, m := range c.members {
			require.NotNil(t, m.View().Member("a19"))
			require.NotEmpty(t, m.View().Meta().GetClusterId())
			require.True(t, m.HasState())
			require.True(t, m.HasMembers())
		}
	})
}

func TestFollowerRefusesProposals(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		leader := c.leader()
		for _, m := range c.others(leader) {
			_, err := m.Propose(t.Context(), write("x"))
			require.ErrorIs(t, err, ErrNotLeader)
			require.ErrorIs(t, m.Barrier(t.Context()), ErrNotLeader)
		}
	})
}

func TestLeaderLossKeepsTheState(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("before")
		old := c.leader()
		id := old.ID()
		session := old.session.Load().Number()
		old.down()
		c.done("after")
		require.Greater(t, c.leader().session.Load().Number(), session)
		require.NotNil(t, c.leader().View().Member("before"))

		old.up()
		require.Equal(t, id, old.ID())
		c.done("again")
		c.agree()
		require.NotNil(t, old.View().Member("after"))
	})
}

func TestStateSurvivesARestartOfAllNodes(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("kept")
		clusterID := c.leader().View().Meta().GetClusterId()
		for _, m := range c.members {
			m.down()
		}
		for _, m := range c.members {
			m.up()
		}
		leader := c.leader()
		require.NoError(t, leader.Barrier(t.Context()))
		require.NotNil(t, leader.View().Member("kept"))
		require.Equal(t, clusterID, leader.View().Meta().GetClusterId())
		c.done("more")
		c.agree()
	})
}

func TestStepDownTransfersLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("before")
		old := c.leader()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		require.NoError(t, old.StepDown(ctx))
		_, err := old.Propose(t.Context(), write("late"))
		require.ErrorIs(t, err, ErrNotLeader)
		c.leader(old)
		require.False(t, old.Checks()[0].OK)
		for _, m := range c.others(old) {
			m.down() // no other node can lead
			break
		}
		require.NoError(t, old.StepDown(ctx), "a follower has nothing to hand over")
	})
}

func TestNodeDoesNotLeadAfterStepDown(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		first := c.leader()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		require.NoError(t, first.StepDown(ctx))
		second := c.leader(first)
		// The stopping node is elected, and transfers leadership.
		id := raft.ServerID(first.ID())
		_ = second.raft.LeadershipTransferToServer(id, raft.ServerAddress(first.address)).Error()
		c.leader(first)
		require.Nil(t, first.session.Load())
	})
}

func TestStepDownWithoutAnotherVoter(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		require.ErrorIs(t, c.leader().StepDown(t.Context()), errNoCandidate)
	})
}

func TestPartitionedLeaderLosesItsQuorum(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("before")
		old := c.leader()
		c.isolate(old, true)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, err := old.Propose(ctx, write("lost"))
		require.Error(t, err, "an isolated leader has no quorum")
		require.NoError(t, ctx.Err(), "the answer has to come by itself")
		if !isAny(err, ErrUnknownOutcome, ErrNotLeader) {
			t.Fatalf("neither unknown nor not leader: %v", err)
		}
		require.ErrorIs(t, old.Barrier(ctx), ErrNotLeader, "stale read")
		require.ErrorIs(t, old.ReadBarrier(ctx), ErrNotLeader, "stale read")

		fresh := c.leader(old)
		_, err = fresh.Propose(ctx, write("won"))
		require.NoError(t, err)
		require.Nil(t, old.View().Member("won"))
		eventually(t, "session of the isolated leader ends", func() bool {
			return old.session.Load() == nil
		})

		c.isolate(old, false)
		c.done("healed")
		c.agree()
		for _, m := range c.members {
			require.NotNil(t, m.View().Member("won"))
			require.Nil(t, m.View().Member("lost"), "an entry of the isolated leader survived")
		}
		select {
		case err := <-old.Failed():
			t.Fatalf("losing the quorum is no failure: %v", err)
		default:
		}
	})
}

// A leader that can only send keeps its leadership. One that only receives its followers' requests
// loses it.
func TestOneWayPartition(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.leader()
		for _, m := range c.others(old) {
			c.wires.Set(old.address, m.address, true)
		}
		fresh := c.leader(old)
		require.NotSame(t, old, fresh)
		for _, m := range c.others(old) {
			c.wires.Set(old.address, m.address, false)
		}
		c.done("healed")
		c.agree()
	})
}

// A node that lost its disk restarts at its old address. Raft would count its vote as that of the
// old node, and could elect a leader without committed entries.
func TestWipedNodeHasNoVote(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("all have it")
		c.agree()
		leader := c.leader()
		rest := c.others(leader)
		wiped := rest[0]
		behind := rest[1]
		behind.down()
		c.done("two have it")
		wiped.down()
		leader.down()

		require.NoError(t, os.RemoveAll(wiped.cfg.DataDir))
		wiped.up()
		behind.up()
		require.False(t, wiped.HasState())
		eventually(t, "the vote is asked for", func() bool {
			return wiped.journal.Has("meant for another node")
		})
		require.False(t, wiped.HasState(), "the wiped node voted or took entries")
		require.NotEqual(t, raft.Leader, behind.raft.State())
		require.Nil(t, behind.session.Load())

		leader.up() // the other two continue with all committed entries
		c.done("more")
		require.NotNil(t, c.leader().View().Member("two have it"))
	})
}

func TestSnapshotAndRestart(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("in the snapshot")
		m := c.members[0]
		require.NoError(t, m.raft.Snapshot().Error())
		c.done("in the log")
		hash := m.View().Hash()
		m.down()
		info, err := os.Stat(filepath.Join(m.cfg.DataDir, "snapshots"))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o700), info.Mode().Perm())

		m.open() // applies entries, but does not lead yet
		require.NotNil(t, m.View().Member("in the snapshot"))
		eventually(t, "log is applied", func() bool { return m.View().Hash() == hash })
		m.Start()
		c.done("more")
	})
}

func TestLeadershipChangesManyTimes(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range 5 {
			c.done(fmt.Sprint("round", i))
			old := c.leader()
			session := old.session.Load().Number()
			require.NoError(t, old.raft.LeadershipTransfer().Error())
			next := c.leader(old)
			require.Greater(t, next.session.Load().Number(), session)
			require.NotNil(t, next.View().Member(fmt.Sprint("round", i)),
				"the new leader has the last write of the old one")
			_, err := old.Propose(t.Context(), write("late"))
			require.ErrorIs(t, err, ErrNotLeader)
		}
		c.done("end")
		c.agree()
		for i := range 5 {
			require.NotNil(t, c.members[0].View().Member(fmt.Sprint("round", i)))
		}
	})
}

// HasMembers reports whether the node knows a Raft configuration.
func (n *Node) HasMembers() bool { return len(n.raft.Servers()) > 0 }

// Number returns the term of the log entry that began the session.
func (s *Session) Number() uint64 { return s.term }
