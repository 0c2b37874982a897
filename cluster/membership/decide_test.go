package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
)

// exampleView returns the view of leader ks-1 with the initial members ks-0 to ks-2, of which ks-0
// is unreachable.
func exampleView(change func(c *leaderView)) *leaderView {
	initialMembers := []Peer{{"ks-0", "ks-0.p:1"}, {"ks-1", "ks-1.p:1"}, {"ks-2", "ks-2.p:1"}}
	c := &leaderView{
		clusterID:      "c0de",
		initialMembers: initialMembers,
		pattern:        PatternOf(initialMembers),
		replicaCount:   -1,
		alive:          map[string]bool{},
	}
	for i, f := range initialMembers {
		id := f.Name + "-0000000a"
		c.config.Members = append(c.config.Members, node.Member{ID: id, Address: f.Raft, Voter: true})
		c.alive[id] = i > 0 // ks-0 was lost
	}
	c.ordinal = func(name string) (int, bool) {
		_, i, ok := splitOrdinal(name)
		return i, ok
	}
	change(c)
	return c
}

func TestDecideJoin(t *testing.T) {
	t.Parallel()
	asks := func(name, suffix string) joinRequest {
		return joinRequest{
			ID:        name + "-0000000" + suffix,
			Name:      name,
			Raft:      name + ".p:1",
			ClusterID: "c0de",
			Joining:   true,
		}
	}
	as := func(q joinRequest, change func(q *joinRequest)) joinRequest { change(&q); return q }
	same := func(*leaderView) {}
	for name, tc := range map[string]struct {
		change func(c *leaderView)
		q      joinRequest
		want   verdict
		does   joinAction
		says   string
	}{
		"lost its disk": {same, asks("ks-0", "b"), verdictAdded, joinAction{remove: "ks-0-0000000a", add: true}, ""},
		"a further one": {same, asks("ks-3", "b"), verdictAdded, joinAction{add: true}, ""},
		"after the removal": {
			func(c *leaderView) { c.config = c.config.Without("ks-0-0000000a") }, asks("ks-0", "b"),
			verdictAdded,
			joinAction{add: true},
			"",
		},
		"has to remember first": {
			same, as(asks("ks-0", "b"), func(q *joinRequest) {
				q.ClusterID = ""
				q.Joining = false
			}), verdictInvited, joinAction{}, "",
		},
		"with a log, on its way": {
			same, as(asks("ks-3", "b"), func(q *joinRequest) { q.HasState = true }), verdictAdded,
			joinAction{add: true},
			"",
		},
		"with a log, and a member": {
			same, as(asks("ks-2", "a"), func(q *joinRequest) {
				q.HasState = true
				q.Joining = false
			}), verdictMember, joinAction{}, "",
		},
		"with a log, and removed": {
			same, as(asks("ks-2", "b"), func(q *joinRequest) {
				q.HasState = true
				q.Joining = false
			}), verdictRemoved,
			joinAction{},
			"no longer a member of cluster c0de",
		},
		"with a log of nobody knows": {
			same, as(asks("ks-2", "b"), func(q *joinRequest) {
				q.HasState = true
				q.Joining = false
				q.ClusterID = ""
			}), verdictOtherCluster,
			joinAction{},
			"has data of an unknown cluster",
		},
		"of another cluster": {
			same, as(asks("ks-0", "b"), func(q *joinRequest) { q.ClusterID = "beef" }),
			verdictOtherCluster,
			joinAction{},
			"has data of cluster beef",
		},
		"its ID at another address": {
			same, as(asks("ks-2", "a"), func(q *joinRequest) { q.Raft = "ks-3.p:1" }),
			verdictRefused,
			joinAction{},
			"is a member at ks-2.p:1",
		},
		"its name at another address": {
			same, as(asks("ks-2", "b"), func(q *joinRequest) { q.Raft = "x.p:1" }), verdictRefused,
			joinAction{},
			"not in --peers",
		},
		"another kind": {same, asks("evil-3", "b"), verdictRefused, joinAction{}, "not in --peers"},
		"no kind known, and a founder": {
			func(c *leaderView) { c.pattern = Pattern{} }, asks("ks-0", "b"), verdictAdded,
			joinAction{remove: "ks-0-0000000a", add: true},
			"",
		},
		"no kind known, a further one": {
			func(c *leaderView) { c.pattern = Pattern{} }, asks("ks-3", "b"), verdictRefused,
			joinAction{},
			"not in --peers",
		},
		"an old program": {
			func(c *leaderView) { c.level = 2 },
			as(asks("ks-0", "b"), func(q *joinRequest) { q.FeatureLevel = 1 }), verdictRefused,
			joinAction{},
			"supports feature level 1, but the cluster uses 2",
		},
		"not wanted": {
			func(c *leaderView) { c.replicaCount = 3 }, asks("ks-3", "b"), verdictWait,
			joinAction{},
			"number of replicas, 3",
		},
		"wanted": {
			func(c *leaderView) { c.replicaCount = 4 }, asks("ks-3", "b"), verdictAdded, joinAction{add: true}, "",
		},
		"the others do not answer": {
			func(c *leaderView) { c.alive["ks-2-0000000a"] = false }, asks("ks-0", "b"), verdictWait,
			joinAction{},
			"1 of the other 2 voters answer, which is not a majority",
		},
		"a lost one that did not vote": {
			func(c *leaderView) { c.config.Members[0].Voter = false; c.alive["ks-2-0000000a"] = false },
			asks("ks-0", "b"), verdictAdded,
			joinAction{remove: "ks-0-0000000a", add: true},
			"",
		},
		"another name is there": {
			func(c *leaderView) { c.config.Members[0].ID = "old-0000000a" }, asks("ks-0", "b"), verdictRefused,
			joinAction{},
			"old-0000000a already uses the address ks-0.p:1",
		},
		"the name is elsewhere": {
			func(c *leaderView) { c.config.Members[0].Address = "other.p:1" }, asks("ks-0", "b"),
			verdictRefused,
			joinAction{},
			"has the same name",
		},
		"too many": {func(c *leaderView) {
			for range maxMembers {
				c.config.Members = append(c.config.Members, node.Member{ID: "x-0000000a", Address: "x:1"})
			}
		}, asks("ks-3", "b"), verdictRefused, joinAction{}, "which is the maximum"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.NoError(t, tc.q.check())
			a, does := exampleView(tc.change).decideJoin(tc.q)
			require.Equal(t, tc.want, a.Verdict, a.Detail)
			require.Equal(t, tc.does, does)
			require.Equal(t, "c0de", a.ClusterID)
			require.Contains(t, a.Detail, tc.says)
			if tc.says == "" {
				require.Empty(t, a.Detail)
			}
		})
	}
}
