package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
)

// findsLate makes a follower believe that it has just received two late heartbeats.
func (m *member) findsLate() {
	h := &m.trans.heartbeats
	h.mu.Lock()
	defer h.mu.Unlock()
	h.late.add()
	h.late.add()
}

// The leader's heartbeats keep coming, so Raft's own timeouts would never begin an election.
func TestFollowersReplaceLateLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		for _, size := range []int{3, 5} {
			c := newCluster(t, size)
			c.done("first")
			old := c.leader()
			term := old.CurrentTerm()
			eventually(t, "the leader stays", func() bool {
				for _, m := range c.others(old) {
					if m.CurrentTerm() > term {
						return true
					}
					m.findsLate()
				}
				return false
			})
			c.done("second")
			c.agree()
			eventually(t, "the former leader would stand for election first", old.suspectsSelf)
		}
	})
}

func TestFollowerThatDoubtsAloneKeepsFollowing(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("first")
		leader := c.leader()
		term := leader.CurrentTerm()
		doubter := c.others(leader)[0]
		eventually(t, "it does not suspect its own link", func() bool {
			doubter.findsLate()
			return doubter.suspectsSelf()
		})
		c.done("second")
		c.agree()
		require.Equal(t, term, c.leader().CurrentTerm())
	})
}

func TestLateLeaderStaysIfFollowersCannotReachEachOther(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("first")
		leader := c.leader()
		term := leader.CurrentTerm()
		a := c.others(leader)[0]
		b := c.others(leader)[1]
		c.wires.Set(a.address, b.address, true)
		c.wires.Set(b.address, a.address, true)
		eventually(t, "they do not try", func() bool {
			a.findsLate()
			b.findsLate()
			return a.suspectsSelf() && b.suspectsSelf()
		})
		c.done("second")
		require.Equal(t, term, c.leader().CurrentTerm())
	})
}

// Raft's own timeouts are too long here, so only the early election can replace the leader.
func TestAbandonedLeaderIsReplacedWithoutTimeout(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) {
			if m.cfg.ID != "n1" {
				m.cfg.HeartbeatTimeout = 2 * patience
				m.cfg.ElectionTimeout = 2 * patience
			}
		})
		c.done("first")
		old := c.leader()
		term := old.CurrentTerm()
		for _, m := range c.others(old) {
			eventually(t, "no heartbeat", func() bool { return m.trans.heartbeats.lastOf(term) != nil })
		}
		c.others(old)[0].abandonLeader(t.Context(), term)
		require.Contains(t, c.leader(old).journal.String(), "leader is silent or late")
	})
}

func TestVoteIsNotDeniedForLeaderThatIsOverdue(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		passesAsTransfer := func() bool {
			go func() {
				_ = from.RequestVote("b-1", address, &raft.RequestVoteRequest{RPCHeader: stranger(), Term: 3}, &raft.RequestVoteResponse{})
			}()
			rpc := <-to.Consumer()
			rpc.Respond(&raft.RequestVoteResponse{}, nil)
			return rpc.Command.(*raft.RequestVoteRequest).LeadershipTransfer
		}
		to.heartbeats.received(&raft.AppendEntriesRequest{Term: 2})
		require.False(t, passesAsTransfer())
		for range ticksPerTimeout / 2 {
			to.heartbeats.tick()
		}
		require.True(t, passesAsTransfer())
	})
}

func TestNodeWhoseDiskHangsDeniesPreVotes(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		to.waits.mu.Lock()
		to.waits.pending = []time.Time{time.Now().Add(-to.heartbeatTimeout)}
		to.waits.mu.Unlock()
		var answer raft.RequestPreVoteResponse
		require.NoError(t, from.RequestPreVote("b-1", address, &raft.RequestPreVoteRequest{RPCHeader: stranger(), Term: 3}, &answer))
		require.False(t, answer.Granted)
	})
}

func TestAbandonedLeaderIsRejectedForAWhile(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		_, to, _ := twoTransports(t)
		to.abandoning = abandonment{term: 3, until: time.Now().Add(time.Second)}
		responses := make(chan raft.RPCResponse, 1)
		rejects := func(term uint64) bool {
			return to.interceptLeader(raft.RPC{Command: &raft.AppendEntriesRequest{Term: term}, RespChan: responses})
		}
		require.True(t, rejects(3))
		require.ErrorIs(t, (<-responses).Error, errAbandoned)
		require.False(t, rejects(4), "its successor")
		<-time.After(time.Second)
		require.False(t, rejects(3))
	})
}

func TestFollowerPassesOnThatLeaderIsAbandoned(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.leader()
		<-time.After(rafttest.HeartbeatTimeout)
		c.isolate(old, true)
		began := time.Now()
		c.others(old)[0].trans.abandon <- old.CurrentTerm()
		c.leader(old)
		require.Less(t, time.Since(began), rafttest.HeartbeatTimeout/2)
	})
}

func TestPatientFollowerConfirmsOnlyUnbrokenSilence(t *testing.T) {
	t.Parallel()
	follower := &transport{waits: &diskWaits{slow: time.Second}}
	for range 2 {
		follower.heartbeats.received(&raft.AppendEntriesRequest{Term: 2})
		for range longSilence * ticksPerTimeout {
			follower.heartbeats.skipTick()
		}
		require.False(t, follower.confirmsDoubt(2))
	}
	follower.heartbeats.skipTick()
	require.True(t, follower.confirmsDoubt(2))
	require.False(t, follower.confirmsDoubt(3), "another term")
	follower.waits.pending = []time.Time{time.Now().Add(-time.Second)}
	require.False(t, follower.confirmsDoubt(2), "its own disk may hold up the heartbeats")
}
