package membership

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// wiredCluster starts a cluster whose connections can be cut.
func wiredCluster(t *testing.T, names ...string) (l *testNode, followers []*testNode) {
	t.Helper()
	list := testNodes(t, names...)
	wires := rafttest.NewWires()
	for _, p := range list {
		p.wires = wires
	}
	bootstrapAll(t, list)
	l = leader(t, list...)
	return l, slices.DeleteFunc(list, func(p *testNode) bool { return p == l })
}

// separate cuts or repairs both directions between this node and each of the others.
func (p *testNode) separate(cut bool, others ...*testNode) {
	for _, other := range others {
		p.wires.Set(p.address, other.address, cut)
		p.wires.Set(other.address, p.address, cut)
	}
}

func (p *testNode) awaitTolerance(want int) {
	p.t.Helper()
	eventually(p.t, "the tolerance on "+p.name, func() bool { return p.node.Status().FailureTolerance() == want })
}

func TestFailureToleranceCountsLinksBetweenFollowers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		l, followers := wiredCluster(t, "n1", "n2", "n3")
		l.awaitTolerance(1)
		followers[0].separate(true, followers[1])
		for _, p := range append(followers, l) {
			p.awaitTolerance(0)
		}
		// One direction is enough for the tolerance. The other can be reported a poll later.
		eventually(t, "the leader names the link", func() bool {
			return l.node.Status().LinkIsBroken(followers[0].node.ID(), followers[1].node.ID())
		})
		requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), l.node.ID(), true),
			node.QuorumAtRisk, "no unsealed voter would reach a majority")
		require.True(t, l.node.Leads())

		followers[0].separate(false, followers[1])
		l.awaitTolerance(1)
	})
}

func TestRemovalCountsALinkThatHasJustBroken(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		l, followers := wiredCluster(t, "n1", "n2", "n3", "n4")
		followers[0].separate(true, followers[1])
		eventually(t, "a poll fails", func() bool {
			view, err := l.cluster.protocol.currentView(t.Context())
			require.NoError(t, err)
			l.cluster.protocol.refreshAlive(t.Context(), view)
			return len(view.brokenLinks) > 0
		})
		requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), followers[2].node.ID(), false),
			node.LessTolerant, "cannot reach")
		require.NoError(t, l.cluster.Remove(t.Context(), alice(), followers[1].node.ID(), false))
		l.awaitTolerance(1)
	})
}

func TestRemovalThatLeavesOneUnsealedVoterNeedsForce(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		l, followers := wiredCluster(t, "n1", "n2", "n3", "n4")
		followers[0].sealer.sealed.Store(true)
		followers[1].sealer.sealed.Store(true)
		unsealed := followers[2].node.ID()
		err := l.cluster.Remove(t.Context(), alice(), unsealed, false)
		requireMembershipError(t, err, node.LessTolerant, "the loss of 0 voters instead of 1")
		require.ErrorContains(t, err, followers[0].node.ID()+" is sealed")
		require.NoError(t, l.cluster.Remove(t.Context(), alice(), unsealed, true))
		l.awaitTolerance(0)

		dead := followers[0].node.ID()
		followers[0].down()
		require.NoError(t, l.cluster.Remove(t.Context(), alice(), dead, false))
	})
}

func TestRollingRestartBreaksNoLinkAndRemovesNobody(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		l, followers := wiredCluster(t, "n1", "n2", "n3", "n4")
		list := slices.Concat(followers, []*testNode{l})
		isAlarmed := func() bool {
			return slices.ContainsFunc(list, func(p *testNode) bool {
				return p.node != nil && (len(p.node.Status().BrokenLinks) > 0 || p.node.Removed())
			})
		}
		for _, p := range list {
			p.down()
			never(t, isAlarmed, 2*node.LinkGrace, 50*time.Millisecond)
			p.up()
			never(t, isAlarmed, 2*node.LinkGrace, 50*time.Millisecond)
		}
	})
}

// A member that has just started reaches nobody yet. If that counted, the tolerance would be 0
// already, and any removal would pass.
func TestRemovalAfterARestartKeepsFailureTolerance(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		l, followers := wiredCluster(t, "n1", "n2", "n3")
		followers[0].down()
		eventually(t, "the other follower has noticed it", func() bool {
			return !strings.Contains(followers[1].node.Reaches(), followers[0].name+"-")
		})
		followers[0].up()
		requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), followers[0].node.ID(), false),
			node.LessTolerant, "the loss of 0 voters instead of 1: ")
	})
}

func TestOnlyARemovedNodeIsTakenForRemoved(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		l, followers := wiredCluster(t, "n1", "n2", "n3", "n4", "n5")
		told := followers[0]
		require.NoError(t, l.cluster.Remove(t.Context(), alice(), told.node.ID(), true))
		eventually(t, "its log has the removal", told.node.Removed)
		told.separate(true, append(followers[1:], l)...)
		told.down()
		told.up()
		require.True(t, told.node.Status().Removed, "without asking anybody")

		absent := followers[1]
		absent.separate(true, l, followers[2], followers[3])
		never(t, absent.node.Removed, 3*noLeaderDelay, 50*time.Millisecond) // It is only cut off.
		require.NoError(t, l.cluster.Remove(t.Context(), alice(), absent.node.ID(), false))
		absent.down()
		absent.separate(false, l, followers[2], followers[3])
		// Meanwhile, the leader gives up sending the entry.
		never(t, l.node.Removed, time.Minute, time.Second)
		absent.up()
		eventually(t, "the leader has told it", absent.node.Removed)
		require.Len(t, absent.voters(), 4, "it has missed the entry")

		member := followers[2]
		member.node.RecordRemoved()
		eventually(t, "a wrong answer ends with the next heartbeat", func() bool { return !member.node.Removed() })

		// The log of a joining node begins with members that do not include it.
		require.NoError(t, told.node.RecordJoining(told.node.ClusterID()))
		told.down()
		told.up()
		require.False(t, told.node.Removed())
	})
}
