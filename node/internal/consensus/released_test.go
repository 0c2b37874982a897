package consensus

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func (m *member) server() raft.Server {
	return raft.Server{ID: raft.ServerID(m.cfg.ID), Address: raft.ServerAddress(m.address)}
}

// actAsReleased replaces a member by a fake that has no term protocol, and grants the marked
// pre-votes without a verdict. The upgrade tests run the real releases.
func (m *member) actAsReleased(grants ...string) {
	m.down()
	m.cfg.Link = rafttest.Link(m.t, m.address, "", nil)
	require.NoError(m.t, m.cfg.Link.CloseTerms())
	fake := newTransport(m.cfg, &diskWaits{}, func(rpc raft.RPC) bool {
		if q, ok := rpc.Command.(*raft.RequestPreVoteRequest); ok {
			rpc.Respond(&raft.RequestPreVoteResponse{Granted: slices.Contains(grants, string(q.Addr))}, nil)
		} else {
			rpc.Respond(nil, rafttest.ErrCut)
		}
		return true
	})
	fake.serve()
	m.t.Cleanup(func() {
		_ = m.cfg.Link.Close()
		_ = fake.Close()
	})
}

func (m *member) isGranted(by *member, marker string, term uint64) bool {
	a, answered := m.send(m.t.Context(), by.server(), m.markedRequest(marker, term))
	return answered && a.Granted
}

func TestMessagesOfReleasedMembersAreAnswered(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.leader()
		term := old.CurrentTerm()
		a := c.others(old)[0]
		b := c.others(old)[1]
		require.True(t, old.isGranted(a, "asks-for-a-test-write", term))
		require.False(t, a.isGranted(b, "doubts-the-leader", term))
		c.wires.Set(old.address, b.address, true)
		eventually(t, "the doubt is not confirmed", func() bool { return a.isGranted(b, "doubts-the-leader", term) })
		require.Equal(t, term, c.leader().CurrentTerm())

		began := time.Now()
		require.True(t, old.isGranted(a, "abandons-the-leader", term))
		c.leader(old)
		require.Less(t, time.Since(began), rafttest.HeartbeatTimeout/2)
	})
}

func TestReleasedMembersGetTheirOwnProtocol(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		leader := c.leader()
		term := leader.CurrentTerm()
		released := c.others(leader)[0]
		require.False(t, leader.oldMembersCanReplace(t.Context(), term), "members that probe decide themselves")
		released.actAsReleased(testWriteAddress, doubtAddress)
		eventually(t, "the leader would not give way", func() bool {
			return leader.oldMembersCanReplace(t.Context(), term)
		})
		eventually(t, "the doubt is not found", func() bool {
			return leader.detector.requestPreVote(t.Context(), released.server(),
				leader.markedRequest(leaderDownAddress, term+1)).verdict == silent
		})

		p := leader.detector.newProbeState(released.server())
		ctx, cancel := context.WithTimeout(t.Context(), 10*rafttest.HeartbeatTimeout)
		defer cancel()
		leader.detector.probe(ctx, p)
		require.True(t, p.answered)
		require.Zero(t, p.refusedSince, "an unknown protocol is no refusal")
		require.Empty(t, p.answers.gaps)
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
