package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func (m *member) server() raft.Server {
	return raft.Server{ID: raft.ServerID(m.cfg.ID), Address: raft.ServerAddress(m.address)}
}

// Version 0.11.0 asks these questions too, and takes a member whose answer has no verdict for one
// that does not probe.
func TestUnknownQuestionIsDeniedWithAVerdict(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		leader := c.leader()
		term := leader.CurrentTerm()
		follower := c.others(leader)[0]
		for _, marker := range []string{"asks-for-a-test-write", "doubts-the-leader"} {
			a, answered := leader.send(t.Context(), follower.server(), leader.markedRequest(marker, term))
			require.True(t, answered, marker)
			require.False(t, a.Granted, marker)
			_, hasVerdict := verdictIn(a)
			require.True(t, hasVerdict, marker)
		}
	})
}

// Followers of version 0.5.0 or older never report that their leader serves them, so each of its
// terms counts as one without a leader.
func TestFollowersWithoutProbesDoNotLengthenTimeouts(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) { m.sendsNoProbes = m.cfg.ID != "n1" })
		upgraded := c.members[0]
		requireUsualTimeouts := func(role raft.RaftState) {
			t.Helper()
			<-time.After(rafttest.HeartbeatTimeout)
			require.Equal(t, role, upgraded.State())
			require.Equal(t, rafttest.HeartbeatTimeout, upgraded.ReloadableConfig().HeartbeatTimeout, role)
			require.Equal(t, rafttest.ElectionTimeout, upgraded.ReloadableConfig().ElectionTimeout, role)
		}
		for range 4 {
			c.electNow(upgraded)
			<-time.After(successorWindow * rafttest.HeartbeatTimeout)
			require.False(t, upgraded.servesMajority())
			requireUsualTimeouts(raft.Leader)
		}

		c.electNow(c.members[1])

		requireUsualTimeouts(raft.Follower)
	})
}
