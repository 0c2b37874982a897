package consensus

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
)

// One member is refused although the leader runs. It asks until the leader is heard again.
func TestWrongRefusalDeposesNoLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		term := leader.CurrentTerm()
		refused := c.others(leader)[0]
		other := c.others(leader)[1]
		var asked atomic.Int32
		c.wires.OnDial(func(from, to string) error {
			if from == refused.address && to == leader.address {
				return syscall.ECONNREFUSED
			}
			if from == refused.address && to == other.address {
				asked.Add(1)
			}
			return nil
		})
		c.wires.Set(leader.address, refused.address, true)
		eventually(t, "the member is refused", func() bool { return refused.trans.downTracker.isDown(term) })
		eventually(t, "it asks the other one", func() bool { return asked.Load() > 0 })
		r := refused.trans.downTracker.record("", term, position{}, time.Time{}, 0)
		require.Zero(t, refused.preVotes(t.Context(), r,
			[]raft.Server{{ID: raft.ServerID(other.cfg.ID), Address: raft.ServerAddress(other.address)}}, 1))
		c.wires.Set(leader.address, refused.address, false)
		c.done("after")
		c.agree()
		// A connection that ended late can cause one more refusal, which the leader's next request ends.
		eventually(t, "the leader is heard", func() bool { return !refused.trans.downTracker.isDown(term) })
		require.Equal(t, term, c.leader().CurrentTerm())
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
