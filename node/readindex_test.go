package node

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
)

// stableLeader returns a cluster whose first member leads until the test elects another one.
func stableLeader(t *testing.T) (*testCluster, *member) {
	t.Helper()
	c := newCluster(t, 3, slow)
	c.electNow(newStranger(t), c.members[0])
	c.done("before")
	return c, c.members[0]
}

func (m *member) barriersSince(t *testing.T, index uint64) (n int) {
	t.Helper()
	for index++; index <= m.raft.LastIndex(); index++ {
		var entry raft.Log
		require.NoError(t, m.folder.Log.GetLog(index, &entry))
		if entry.Type == raft.LogBarrier {
			n++
		}
	}
	return n
}

func (m *member) readIndex(t *testing.T, servers []raft.Server) *readIndex {
	t.Helper()
	r := &readIndex{Session: m.session.Load(), stop: func() {}}
	r.connect(t.Context(), servers)
	t.Cleanup(r.stop)
	return r
}

func TestReadsWriteNothing(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		for _, m := range c.others(leader) {
			eventually(t, "it has the term", func() bool { return m.raft.CurrentTerm() == leader.raft.CurrentTerm() })
		}
		require.NoError(t, leader.Barrier(t.Context())) // the commit index is then no command's
		before := leader.raft.LastIndex()
		require.NoError(t, leader.ReadBarrier(t.Context()))
		c.wires.set(leader.address, c.members[1].address, true)
		require.NoError(t, leader.ReadBarrier(t.Context()))
		require.Zero(t, leader.barriersSince(t, before))
	})
}

func TestReadsUseTheLogWithOlderMembers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		for _, m := range c.others(leader) {
			require.NoError(t, m.link.CloseTerms())
		}
		before := leader.raft.LastIndex()
		require.NoError(t, leader.ReadBarrier(t.Context()))
		require.Equal(t, 1, leader.barriersSince(t, before))
	})
}

func TestOnlyVotersConfirmReads(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		as := func(m *member, suffrage raft.ServerSuffrage) raft.Server {
			return raft.Server{ID: raft.ServerID(m.ID()), Address: raft.ServerAddress(m.address), Suffrage: suffrage}
		}
		self := as(leader, raft.Voter)
		other := as(c.members[1], raft.Voter)
		wiped := as(c.members[2], raft.Voter)
		wiped.ID += "0" // another node answers at its address
		agrees := func(servers ...raft.Server) bool {
			return leader.readIndex(t, servers).majorityAgrees(time.After(patience))
		}
		eventually(t, "two of three agree", func() bool { return agrees(self, wiped, other) })
		require.True(t, agrees(self))
		require.False(t, agrees(self, wiped, as(c.members[1], raft.Nonvoter)))
		require.False(t, agrees(wiped, other), "the leader is being removed")
	})
}

func TestLateAnswersConfirmNoRead(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, old := stableLeader(t)
		r := &readIndex{Session: old.session.Load(), quorum: 1}
		g := newGate()
		defer g.set(false, false)
		link := rafttest.Link(t, rafttest.Address(), "", nil)
		defer link.Close()
		dial := link.Dialer
		next := c.members[1]
		link.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			return &gatedConn{Conn: conn, gate: g}, err
		}
		voter := &termClient{
			link: link, server: raft.Server{ID: raft.ServerID(next.ID()), Address: raft.ServerAddress(next.address)},
			questions: make(chan chan<- termAnswer, 1),
		}
		r.voters = []*termClient{voter}
		go voter.run(t.Context())
		eventually(t, "it agrees", func() bool { return r.majorityAgrees(time.After(patience)) })

		g.set(true, false)
		require.False(t, r.majorityAgrees(time.After(0)))
		eventually(t, "an answer with the old term is held", func() bool { return g.holds() == 1 })
		c.electNow(newStranger(t), next)
		agreed := make(chan bool)
		go func() { agreed <- r.majorityAgrees(time.After(patience)) }()
		eventually(t, "the next question waits", func() bool { return len(voter.questions) == 1 })
		g.set(false, false)
		require.False(t, <-agreed)
	})
}
