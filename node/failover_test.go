package node

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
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
	c.members[0].trans.campaign(t.Context(), func() bool { return true })
	c.done("before")
	c.agree()
	return c, c.leader()
}

func TestEndedLeaderIsReplacedWithoutATimeout(t *testing.T) {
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

func TestSealedNodeConfirmsButDoesNotStand(t *testing.T) {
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

// One member is refused although the leader runs. It asks until the leader is heard again.
func TestWrongRefusalDeposesNoLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := withoutTimeouts(t, 3)
		term := leader.raft.CurrentTerm()
		refused := c.others(leader)[0]
		other := c.others(leader)[1]
		var asked atomic.Int32
		c.wires.onDial(func(from, to string) error {
			if from == refused.address && to == leader.address {
				return syscall.ECONNREFUSED
			}
			if from == refused.address && to == other.address {
				asked.Add(1)
			}
			return nil
		})
		c.wires.set(leader.address, refused.address, true)
		eventually(t, "the member is refused", func() bool { return refused.trans.downTracker.isDown(term) })
		eventually(t, "it asks the other one", func() bool { return asked.Load() > 0 })
		r := refused.trans.downTracker.record("", term, position{}, time.Time{}, 0)
		require.Zero(t, refused.preVotes(t.Context(), r,
			[]raft.Server{{ID: raft.ServerID(other.ID()), Address: raft.ServerAddress(other.address)}}, 1))
		c.wires.set(leader.address, refused.address, false)
		c.done("after")
		c.agree()
		// A connection that ended late can cause one more refusal, which the leader's next request ends.
		eventually(t, "the leader is heard", func() bool { return !refused.trans.downTracker.isDown(term) })
		require.Equal(t, term, c.leader().raft.CurrentTerm())
	})
}

func TestRulesOfAPreVoteAfterARefusal(t *testing.T) {
	t.Parallel()
	const term = 5
	own := position{5, 10}
	ask := func(f *downTracker, id string, forTerm uint64, last position) bool {
		answer := make(chan raft.RPCResponse, 1)
		require.True(t, f.intercept(raft.RPC{RespChan: answer, Command: &raft.RequestPreVoteRequest{
			RPCHeader: raft.RPCHeader{ID: []byte(id), Addr: []byte(leaderDownAddress)},
			Term:      forTerm, LastLogTerm: last.term, LastLogIndex: last.index,
		}}))
		return (<-answer).Response.(*raft.RequestPreVoteResponse).Granted
	}
	refused := func() (*downTracker, *leaderDown) {
		f := &downTracker{}
		return f, f.record("m", term, own, time.Now().Add(time.Hour), time.Hour)
	}
	require.False(t, ask(&downTracker{}, "a", term+1, own), "not refused")

	f, r := refused()
	require.False(t, ask(f, "a", term+2, own), "another term")
	require.False(t, ask(f, "a", term+1, position{5, 9}), "an older log")
	require.True(t, ask(f, "z", term+1, own))
	require.False(t, ask(f, "a", term+1, own), "a second asker")
	require.False(t, f.claimElection(r), "it stands back")

	f, r = refused()
	f.mayAsk(r)
	require.False(t, ask(f, "z", term+1, own), "this node asks too, and ranks first")
	require.True(t, f.claimElection(r))
	require.False(t, f.claimElection(r), "once in a term")
	require.False(t, ask(f, "a", term+1, own), "it stands itself")

	f, r = refused()
	f.intercept(raft.RPC{Command: &raft.AppendEntriesRequest{Entries: []*raft.Log{{Term: 5, Index: 11}}}})
	require.False(t, f.claimElection(r), "the leader was heard")
	f.record("m", term, own, time.Now().Add(time.Hour), time.Hour)
	require.False(t, ask(f, "a", term+1, own), "an entry is still being written")

	f = &downTracker{}
	require.False(t, f.claimElection(f.record("m", term, own, time.Now(), time.Hour)), "too close to the heartbeat timeout")
}

func TestRequestsDoNotWaitForALeaderThatNeverWas(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		m := newMember(t, &wires{conns: map[[2]string][]net.Conn{}}, "alone")
		m.cfg.HeartbeatTimeout = time.Hour
		m.cfg.ElectionTimeout = time.Hour
		m.up()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		m.AwaitLeader(ctx)
		require.NoError(t, ctx.Err())
	})
}
