package membership

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestNodeWithoutItsDiskJoinsAgain(t *testing.T) {
	t.Parallel()
	for name, pick := range map[string]func(list []*testNode) *testNode{
		"the first":       func(list []*testNode) *testNode { return list[0] },
		"another":         func(list []*testNode) *testNode { return list[2] },
		"the one leading": func(list []*testNode) *testNode { return leader(list[0].t, list...) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				list := testNodes(t, "n1", "n2", "n3")
				list[0].depositSettings = "amount=1"
				list[1].depositSettings = "amount=1"
				list[2].depositSettings = "amount=1"
				bootstrapAll(t, list)
				cluster := list[0].node.View().Meta().GetClusterId()
				lost := pick(list)
				old := lost.node.ID()
				rest := slices.DeleteFunc(slices.Clone(list), func(p *testNode) bool { return p == lost })
				lost.down()
				stop := startWriters(t, rest)
				lost.depositSettings = "amount=2"
				lost.journal = new(logtest.Log)
				lost.wipe()
				require.NotEqual(t, old, lost.node.ID())
				requireMembers(t, list...)
				require.Equal(t, cluster, lost.node.View().Meta().GetClusterId())
				require.Equal(t, map[string]string{
					"n1": depositSettingsOf(list[0])["n1"],
					"n2": depositSettingsOf(list[1])["n2"],
					"n3": depositSettingsOf(list[2])["n3"],
				}, depositSettingsOf(lost))
				require.Nil(t, rest[0].node.View().Member(old), "its record is deleted")
				require.False(t, lost.journal.Has("bootstrapping cluster"))
				stop()
				lost.down() // it stored its membership
				lost.up()
				requireMembers(t, list...)
			})
		})
	}
}

func TestMembersStayAfterQuorumLoss(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		voters := list[2].voters()
		list[0].down()
		list[1].down()
		list[0].wipe()
		list[1].wipe()
		requireWaits(t, list[2], "2 of 3 voters lost their disks, so the quorum is lost")
		for _, p := range list[:2] {
			requireWaits(t, p, "n3 already has data: cannot join")
			requireWaits(t, p, "2 of 3 voters lost their disks")
			require.False(t, p.node.HasState())
		}
		require.Equal(t, voters, list[2].voters())
		require.False(t, list[2].node.Status().IsLeader)
	})
}

func TestMemberIsNotReplacedJustAfterASecondFailure(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		eventually(t, "all are known to answer", func() bool { return len(silentOf(leader(t, list...))) == 0 })
		// From here on, the leader keeps its last reports. The third member no longer answers
		// queries, but Raft still runs on it, so that the leader's lease outlasts the test.
		for _, p := range list {
			p.stopMembership()
		}
		l := leader(t, list...)
		voters := l.voters()
		lost := list[(slices.Index(list, l)+1)%len(list)]
		lost.wipe()
		request := joinRequest{
			ID:           lost.node.ID(),
			Name:         lost.name,
			Raft:         lost.address,
			ClusterID:    l.node.ClusterID(),
			FeatureLevel: fsm.FeatureLevel,
		}
		var answer joinAnswer
		eventually(t, "the leader decides", func() bool {
			answer = leader(t, list...).cluster.protocol.handleJoin(t.Context(), request)
			return answer.Verdict == verdictAdded ||
				strings.Contains(answer.Detail, "only 1 of the other 2 voters answer")
		})
		require.Equal(t, verdictWait, answer.Verdict)
		require.Equal(t, voters, l.voters())
	})
}

func TestNextLeaderCompletesJoin(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(t *testing.T, l *testNode, old node.Member, fresh string){
		"before the removal": func(*testing.T, *testNode, node.Member, string) {},
		"after the removal": func(t *testing.T, l *testNode, old node.Member, _ string) {
			t.Helper()
			require.NoError(t, l.node.Remove(old.ID, l.configuration().Index))
		},
		"after it was added": func(t *testing.T, l *testNode, old node.Member, fresh string) {
			t.Helper()
			require.NoError(t, l.node.Remove(old.ID, l.configuration().Index))
			require.NoError(t, l.node.AddNonvoter(fresh, old.Address, l.configuration().Index))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				list := testNodes(t, "n1", "n2", "n3", "n4", "n5")
				bootstrapAll(t, list)
				l := leader(t, list...)
				lost := list[0]
				if lost == l {
					lost = list[1]
				}
				old, found := l.configuration().Find(lost.node.ID())
				require.True(t, found)
				lost.down()
				lost.folder = t.TempDir()
				lost.open() // it has an ID, but does not answer yet
				begin(t, l, old, lost.node.ID())
				l.down()
				rest := slices.DeleteFunc(slices.Clone(list), func(p *testNode) bool { return p == lost || p == l })
				leader(t, rest...)
				lost.start()
				l.up()
				requireMembers(t, list...)
			})
		})
	}
}

func TestRemovedNodeReportsItAndCausesNoElections(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3", "n4")
		bootstrapAll(t, list)
		l := leader(t, list...)
		removed := list[3]
		if removed == l {
			removed = list[0]
		}
		rest := slices.DeleteFunc(slices.Clone(list), func(p *testNode) bool { return p == removed })
		id := removed.node.ID()
		removed.down()
		l = leader(t, rest...)
		require.NoError(t, l.node.Remove(id, l.configuration().Index))
		removed.up()
		requireWaits(t, removed, "this node was removed from cluster "+l.node.View().Meta().GetClusterId())
		requireWaits(t, removed, "delete its data folder")
		requireMembers(t, rest...)
		term := leader(t, rest...).node.Status().Term
		stop := startWriters(t, rest)
		eventually(t, "it tried an election", func() bool {
			return removed.journal.Has("starting election") || removed.journal.Has("not part of stable configuration")
		})
		stop()
		require.Equal(t, term, leader(t, rest...).node.Status().Term, "no new elections")
		require.Equal(t, id, removed.node.ID(), "its data is unchanged")
		removed.wipe()
		requireMembers(t, list...)
	})
}

func TestNodeWithDataOfAnotherClusterChangesNothing(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		twins := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		bootstrapAll(t, twins)
		ours := list[0].node.View().Meta().GetClusterId()
		theirs := twins[0].node.View().Meta().GetClusterId()
		require.NotEqual(t, ours, theirs)
		for _, p := range append(twins, list[2]) {
			p.down()
		}
		voters := list[0].voters()
		mixed := list[2]
		mixed.folder = twins[2].folder
		mixed.up()
		requireWaits(t, mixed, "has data of cluster "+theirs)
		requireWaits(t, mixed, "cluster "+ours+". Nothing was changed")
		require.Equal(t, voters, list[0].voters())
		require.Equal(t, theirs, mixed.node.ClusterID())
		mixed.wipe() // the way out
		requireMembers(t, list...)
	})
}

func TestClusterGrowsAndShrinksDuringWrites(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list, scale := reserveReplicas(t, 3, 5)
		bootstrapAll(t, list[:3])
		list[3].up()
		requireWaits(t, list[3], "n4 exceeds the configured number of replicas, 3")
		scale.replicas.Store(5)
		stop := startWriters(t, list[:4])
		list[4].up()
		requireMembers(t, list...)
		stop()
		for _, p := range list {
			require.False(t, p != list[0] && p.journal.Has("bootstrapping cluster"))
		}
		eventually(t, "a later excess member leads", func() bool {
			l := leader(t, list...)
			if l == list[3] || l == list[4] {
				return true
			}
			err := l.node.TransferLeadership(t.Context(), func(id string) bool {
				return node.NameOf(id) == "n5" || node.NameOf(id) == "n4"
			})
			if err != nil {
				t.Logf("the transfer is tried again: %v", err)
			}
			return false
		})
		list[0].wipe() // added by a leader that is not an initial member
		requireMembers(t, list...)
		scale.replicas.Store(3)
		eventually(t, "leadership transferred", func() bool {
			l := leader(t, list...)
			return l != list[3] && l != list[4]
		})
		require.Len(t, list[0].voters(), 5, "reachable members stay")
		stop = startWriters(t, list[:3])
		list[3].down()
		list[4].down()
		requireMembers(t, list[:3]...)
		stop()

		scale.replicas.Store(2) // never fewer than three voters
		list[2].down()
		eventually(t, "it logs the reason", func() bool {
			return list[0].journal.Has("at least 3 voters must remain") ||
				list[1].journal.Has("at least 3 voters must remain")
		})
		require.Len(t, list[0].voters(), 3)
		list[2].up()
		scale.replicas.Store(5)
		list[3].up() // with its old disk
		requireWaits(t, list[3], "this node was removed")
		list[3].wipe()
		list[4].wipe()
		requireMembers(t, list...)
	})
}

func TestJoinNeedsAMatchingNameAndCertificate(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list, scale := reserveReplicas(t, 3, 5)
		bootstrapAll(t, list[:3])
		scale.replicas.Store(5)
		list[3].name = "other-4"
		list[3].folder = t.TempDir()
		list[3].up()
		requireWaits(t, list[3], "rejected: other-4 at "+list[3].address+" is not in --peers")
		// n4 cannot send a request for n5, though both match the pattern.
		q := joinRequest{ID: "n5-00000000", Name: "n5", Raft: list[4].address}
		_, err := newPeerProtocol(list[3].config()).sendJoinRequest(t.Context(), leader(t, list[:3]...).address, q)
		require.ErrorContains(t, err, "not authenticated as a member")
		require.Len(t, list[0].voters(), 3)
		require.Len(t, list[0].configuration().Members, 3)
	})
}

func TestMemberIsNotReplacedWhileItAnswers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		l := leader(t, list...)
		victim := list[0]
		if victim == l {
			victim = list[1]
		}
		q := joinRequest{
			ID:           victim.name + "-00000000",
			Name:         victim.name,
			Raft:         victim.address,
			ClusterID:    l.node.ClusterID(),
			FeatureLevel: fsm.FeatureLevel,
		}
		eventually(t, "the answer has the reason", func() bool {
			a, err := newPeerProtocol(victim.config()).sendJoinRequest(t.Context(), l.address, q)
			require.NoError(t, err)
			// also while the leader has not asked the others yet
			require.Equal(t, verdictWait, a.Verdict)
			return strings.Contains(a.Detail, victim.node.ID()+" answers at its address "+victim.address)
		})
		require.Contains(t, l.voters(), victim.node.ID())
		for name, tc := range map[string]struct {
			change func(q *joinRequest)
			want   string
		}{
			"malformed ID":    {func(q *joinRequest) { q.ID = "x" }, "malformed"},
			"another's name":  {func(q *joinRequest) { q.Name = "n9" }, "malformed"},
			"no address":      {func(q *joinRequest) { q.Raft = "" }, "malformed"},
			"no cluster's ID": {func(q *joinRequest) { q.ClusterID = "evil" }, "malformed"},
		} {
			bad := q
			tc.change(&bad)
			_, err := newPeerProtocol(victim.config()).sendJoinRequest(t.Context(), l.address, bad)
			require.ErrorContains(t, err, tc.want, name)
		}
	})
}
