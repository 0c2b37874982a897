package membership

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// alice is the operator of these tests.
func alice() node.Requester {
	return node.Requester{Caller: &fsmpb.Caller{Name: "alice", Role: "admin", Remote: "192.0.2.1"}, RequestID: "r1"}
}

// requireMembershipError checks why the members did not change.
func requireMembershipError(t *testing.T, err error, code node.MembershipCode, text string) {
	t.Helper()
	isMembershipError, ok := errors.AsType[*node.MembershipError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, code, isMembershipError.Code, isMembershipError.Detail)
	require.Contains(t, isMembershipError.Detail, text)
}

// byOperator returns the audited actions of the operator about a node.
func byOperator(p *testNode, id string) (actions []string) {
	for a := range p.node.View().Audit(0) {
		if a.GetCaller().GetName() == "alice" && a.GetObject() == id {
			actions = append(actions, a.GetAction()+" "+a.GetRequestId())
		}
	}
	return actions
}

func TestOperatorAddsAndRemovesNodeOfAnyName(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := withOutsider(t)
		initialMembers := list[:3]
		west := list[3]
		l := leader(t, initialMembers...)
		join := func(l *testNode) error { return errorOnly(l.cluster.Join(t.Context(), alice(), west.address)) }
		requireMembershipError(t, withLeader(t, initialMembers, join), node.CannotJoin, "does not answer")
		west.up()
		requireWaits(t, west, "not in --peers and does not match the naming pattern of the peers")
		require.NoError(t, withLeader(t, initialMembers, join))
		requireMembers(t, list...)
		id := west.node.ID()
		require.Equal(t, []string{"member.set r1"}, byOperator(l, id))
		require.NoError(t, withLeader(t, list, func(l *testNode) error {
			again, err := l.cluster.Join(t.Context(), alice(), west.address)
			if err == nil {
				require.Equal(t, node.Member{ID: id, Address: west.address, Voter: true}, again, "repeated")
			}
			return err
		}))
		require.NoError(t, withLeader(t, list, func(l *testNode) error {
			return l.cluster.Promote(t.Context(), alice(), id)
		}), "already a voter")
		require.NoError(t, withLeader(t, list, func(l *testNode) error {
			next, err := l.cluster.Transfer(t.Context(), alice(), id)
			if err == nil && next != "" {
				require.Equal(t, id, next)
			}
			return err
		}))
		for _, p := range initialMembers {
			if !p.node.Status().IsLeader {
				require.ErrorIs(t, join(p), node.ErrNotLeader)
				require.ErrorIs(t, p.cluster.Remove(t.Context(), alice(), id, false), node.ErrNotLeader)
			}
		}
		// Four voters tolerate no more failures than three, so this removal needs no force. The
		// member is the leader, so it first transfers leadership.
		eventually(t, "it is removed", func() bool {
			for _, p := range list { // on a busy machine, west can lead again
				if p.node.Status().IsLeader && p.cluster.Remove(t.Context(), alice(), id, false) == nil {
					l = p
					return true
				}
			}
			return false
		})
		requireMembers(t, initialMembers...)
		requireMembershipError(t, withLeader(t, initialMembers, func(l *testNode) error {
			return l.cluster.Remove(t.Context(), alice(), id, false)
		}), node.NotMember, id)
		require.Contains(t, byOperator(l, id), "member.remove r1")
		requireWaits(t, west, "this node was removed from cluster")
		require.NoError(t, west.leave())
		west.open() // with its old data
		west.start()
		requireMembershipError(t, withLeader(t, initialMembers, join), node.CannotJoin,
			"is no longer a member of cluster")
	})
}

// withLeader calls do with the leader, again if the leader changed.
func withLeader(t *testing.T, list []*testNode, do func(l *testNode) error) (err error) {
	t.Helper()
	eventually(t, "a leader answers", func() bool {
		for _, p := range list {
			if p.node.Status().IsLeader {
				err = do(p)
				return !errors.Is(err, node.ErrNotLeader) && !errors.Is(err, node.ErrUnknownOutcome)
			}
		}
		return false
	})
	return err
}

func errorOnly[T any](_ T, err error) error { return err }

// silentOf returns members that are unreachable or have not answered yet.
func silentOf(p *testNode) (ids []string) {
	for _, peer := range p.node.Status().Peers {
		if peer.Silent || peer.Lag < 0 {
			ids = append(ids, peer.ID)
		}
	}
	return ids
}

func TestForcedRemovalNeverLosesTheQuorum(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		l := leader(t, list...)
		rest := []*testNode{}
		for _, p := range list {
			if p != l {
				rest = append(rest, p)
			}
		}
		answers := rest[0].node.ID()
		removed := rest[1].node.ID()
		eventually(t, "all are known to answer", func() bool { return len(silentOf(l)) == 0 })
		requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), answers, false),
			node.LessTolerant, "the loss of 0 voters instead of 1")
		rest[1].down()
		eventually(t, "it is known to be silent", func() bool {
			return strings.Contains(strings.Join(silentOf(l), " "), removed)
		})
		for _, force := range []bool{false, true} {
			requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), answers, force),
				node.QuorumAtRisk, "only 1 of the other 2 voters answer")
			requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), l.node.ID(), force),
				node.QuorumAtRisk, "restart or remove the others first")
		}
		_, err := l.cluster.Transfer(t.Context(), alice(), removed)
		requireMembershipError(t, err, node.CannotLead, removed+" does not answer")
		requireMembershipError(t, errorOnly(l.cluster.Transfer(t.Context(), alice(), "n9-00000000")),
			node.NotMember, "n9")
		require.Empty(t, byOperator(l, answers), "unchanged")

		require.NoError(t, l.cluster.Remove(t.Context(), alice(), removed, false))
		requireMembers(t, l, rest[0])
		eventually(t, "all are known to answer", func() bool { return len(silentOf(l)) == 0 })
		// Two voters tolerate no more failures than one, so this removal needs no force.
		require.NoError(t, l.cluster.Remove(t.Context(), alice(), answers, false))
		require.Equal(t, []string{l.node.ID()}, l.voters())
		requireMembershipError(t, l.cluster.Remove(t.Context(), alice(), l.node.ID(), true),
			node.QuorumAtRisk, "the only voter")
		_, err = l.cluster.Transfer(t.Context(), alice(), "")
		requireMembershipError(t, err, node.CannotLead, "there is no other voter")
		require.NoError(t, errorOnly(l.cluster.Transfer(t.Context(), alice(), l.node.ID())), "already the leader")
	})
}

func TestOperatorCannotPromoteUnreachableMember(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		const id = "n9-00000000"
		add := func(l *testNode) error { return l.node.AddNonvoter(id, "127.0.0.1:1", l.configuration().Index) }
		promote := func(l *testNode) error { return l.cluster.Promote(t.Context(), alice(), id) }
		remove := func(l *testNode) error { return l.cluster.Remove(t.Context(), alice(), id, false) }
		requireMembershipError(t, withLeader(t, list, promote), node.NotMember, "n9")
		require.NoError(t, withLeader(t, list, add))
		requireMembershipError(t, withLeader(t, list, promote), node.NotCaughtUp, "does not answer")
		require.NoError(t, withLeader(t, list, remove), "removing a non-voting member needs no force")
		l := leader(t, list...)
		require.Equal(t, []string{"member.set r1", "member.remove r1"}, byOperator(l, id), "also without a record")
		for _, bad := range []string{"", "n4", "n4:", ":8300"} {
			requireMembershipError(t, errorOnly(l.cluster.Join(t.Context(), alice(), bad)),
				node.CannotJoin, "expected HOST:PORT")
		}
	})
}

func TestInitialMemberOrNodeWithDataDeclinesInvitation(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		list[0].up()
		p := list[0].cluster.protocol
		require.Contains(t, p.invitationProblem(invitation{ClusterID: "c0de"}), "is an initial member")
		other := testNodes(t, "a1", "a2", "a3")
		bootstrapAll(t, other)
		requireMembershipError(t, errorOnly(leader(t, other...).cluster.Join(t.Context(), alice(), list[0].address)),
			node.CannotJoin, "start it with --invited")
		require.Empty(t, list[0].node.ClusterID())
		require.Contains(t, other[0].cluster.protocol.invitationProblem(invitation{ClusterID: "c0de"}),
			"has data of cluster")
	})
}
