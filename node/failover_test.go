package node

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

const fastElection = "starting an election"

// withoutTimeouts lets no heartbeat timeout pass during a test, once there is a leader.
func withoutTimeouts(t *testing.T, size int) (*testCluster, *member) {
	t.Helper()
	c := newCluster(t, size, func(m *member) {
		m.cfg.HeartbeatTimeout = time.Minute
		m.cfg.ElectionTimeout = time.Minute
		m.cfg.LeaseTimeout = 30 * time.Second
	})
	c.electNow(newStranger(t), c.members[0])
	c.done("before")
	c.agree()
	return c, c.leader()
}

func TestCrashedLeaderIsReplacedWithoutATimeout(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				c, old := withoutTimeouts(t, size)
				term := old.raft.CurrentTerm()
				old.down()
				c.done("after")
				require.Equal(t, term+1, c.leader().raft.CurrentTerm(), "one election")
				require.True(t, c.leader().journal.Has(fastElection))
				for _, m := range c.others() {
					m.AwaitLeader(t.Context())
					require.Equal(t, c.leader().ID(), m.Status().LeaderID)
				}
			})
		})
	}
}

func TestSealedNodeVotesButIsNoCandidate(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, old := withoutTimeouts(t, 3)
		sealed := c.others(old)[0] // the first by rank
		sealed.sealer.seal("no key")
		old.down()
		c.done("after")
		require.False(t, sealed.journal.Has(fastElection))
	})
}

func TestRequestsDoNotWaitWithoutAnyFormerLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, rafttest.NewWires(), "alone")
		m.cfg.HeartbeatTimeout = time.Hour
		m.cfg.ElectionTimeout = time.Hour
		m.up()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		m.AwaitLeader(ctx)
		require.NoError(t, ctx.Err())
	})
}
