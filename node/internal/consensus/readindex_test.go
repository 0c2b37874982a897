package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func (m *member) readIndex(t *testing.T, servers []raft.Server) *ReadIndex {
	t.Helper()
	r := m.NewReadIndex(m.CurrentTerm())
	r.connect(t.Context(), servers)
	t.Cleanup(r.stop)
	return r
}

func TestReadQuorumCountsOnlyVoters(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		as := func(m *member, suffrage raft.ServerSuffrage) raft.Server {
			return raft.Server{ID: raft.ServerID(m.cfg.ID), Address: raft.ServerAddress(m.address), Suffrage: suffrage}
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
		r := &ReadIndex{term: old.CurrentTerm(), quorum: 1}
		g := rafttest.NewGate()
		defer g.Set(false, false)
		link := rafttest.Link(t, rafttest.Address(), "", nil)
		defer link.Close()
		next := c.members[1]
		link.Dialer = c.wires.Dialer(link.Advertised())
		c.wires.AddGate(link.Advertised(), next.address, g)
		voter := &termClient{
			link: link, server: raft.Server{ID: raft.ServerID(next.cfg.ID), Address: raft.ServerAddress(next.address)},
			questions: make(chan chan<- termAnswer, 1),
		}
		r.voters = []*termClient{voter}
		go voter.run(t.Context())
		eventually(t, "it agrees", func() bool { return r.majorityAgrees(time.After(patience)) })

		g.Set(true, false)
		require.False(t, r.majorityAgrees(time.After(0)))
		eventually(t, "an answer with the old term is held", func() bool { return g.Holds() == 1 })
		c.electNow(next)
		agreed := make(chan bool)
		go func() { agreed <- r.majorityAgrees(time.After(patience)) }()
		eventually(t, "the next question waits", func() bool { return len(voter.questions) == 1 })
		g.Set(false, false)
		require.False(t, <-agreed)
	})
}
