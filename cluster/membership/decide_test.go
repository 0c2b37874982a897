package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
)

// here returns the view of leader ks-1 with the founders ks-0 to ks-2, of which ks-0 is unreachable.
func here(change func(c *joinContext)) *joinContext {
	founders := []Peer{{"ks-0", "ks-0.p:1"}, {"ks-1", "ks-1.p:1"}, {"ks-2", "ks-2.p:1"}}
	c := &joinContext{clusterID: "c0de", founders: founders, pattern: PatternOf(founders), replicaCount: -1, alive: map[string]bool{}}
	for i, f := range founders {
		id := f.Name + "-0000000a"
		c.config.Members = append(c.config.Members, node.Member{ID: id, Address: f.Raft, Voter: true})
		c.alive[id] = i > 0 // ks-0 was lost
	}
	c.ordinal = func(name string) (int, bool) {
		_, i, ok := ordinalOf(name)
		return i, ok
	}
	change(c)
	return c
}

func TestDecideJoin(t *testing.T) {
	t.Parallel()
	asks := func(name, suffix string) joinRequest {
		return joinRequest{ID: name + "-0000000" + suffix, Name: name, Raft: name + ".p:1", ClusterID: "c0de", Joining: true}
	}
	as := func(q joinRequest, change func(q *joinRequest)) joinRequest { change(&q); return q }
	same := func(*joinContext) {}
	for name, tc := range map[string]struct {
		change func(c *joinContext)
		q      joinRequest
		want   verdict
		does   joinAction
		says   string
	}{
		"lost its disk": {same, asks("ks-0", "b"), verdictAdded, joinAction{remove: "ks-0-0000000a", add: true}, ""},
		"a further one": {same, asks("ks-3", "b"), verdictAdded, joinAction{add: true}, ""},
		"after the removal": {
			func(c *joinContext) { c.config = c.config.Without("ks-0-0000000a") }, asks("ks-0", "b"), verdictAdded, joinAction{add: true}, "",
		},
		"has to remember first": {
			same, as(asks("ks-0", "b"), func(q *joinRequest) {
				q.ClusterID = ""
				q.Joining = false
			}), verdictInvited, joinAction{}, "",
		},
		"with a log, on its way": {
			same, as(asks("ks-3", "b"), func(q *joinRequest) { q.HasState = true }), verdictAdded, joinAction{add: true}, "",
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
			}), verdictOther,
			joinAction{},
			"has data of an unknown cluster",
		},
		"of another cluster": {
			same, as(asks("ks-0", "b"), func(q *joinRequest) { q.ClusterID = "beef" }), verdictOther, joinAction{}, "has data of cluster beef",
		},
		"its ID at another address": {
			same, as(asks("ks-2", "a"), func(q *joinRequest) { q.Raft = "ks-3.p:1" }), verdictRefused, joinAction{}, "is a member at ks-2.p:1",
		},
		"its name at another address": {
			same, as(asks("ks-2", "b"), func(q *joinRequest) { q.Raft = "x.p:1" }), verdictRefused, joinAction{}, "not in --peers",
		},
		"another kind": {same, asks("evil-3", "b"), verdictRefused, joinAction{}, "not in --peers"},
		"no kind known, and a founder": {
			func(c *joinContext) { c.pattern = Pattern{} }, asks("ks-0", "b"), verdictAdded, joinAction{remove: "ks-0-0000000a", add: true}, "",
		},
		"no kind known, a further one": {
			func(c *joinContext) { c.pattern = Pattern{} }, asks("ks-3", "b"), verdictRefused, joinAction{}, "not in --peers",
		},
		"an old program": {
			func(c *joinContext) { c.level = 2 }, as(asks("ks-0", "b"), func(q *joinRequest) { q.FeatureLevel = 1 }), verdictRefused,
			joinAction{},
			"supports feature level 1, but the cluster uses 2",
		},
		"not wanted": {
			func(c *joinContext) { c.replicaCount = 3 }, asks("ks-3", "b"), verdictWait, joinAction{}, "number of replicas, 3",
		},
		"wanted": {func(c *joinContext) { c.replicaCount = 4 }, asks("ks-3", "b"), verdictAdded, joinAction{add: true}, ""},
		"the others do not answer": {
			func(c *joinContext) { c.alive["ks-2-0000000a"] = false }, asks("ks-0", "b"), verdictWait,
			joinAction{},
			"1 of the other 2 voters answer, which is not a majority",
		},
		"a lost one that did not vote": {
			func(c *joinContext) { c.config.Members[0].Voter = false; c.alive["ks-2-0000000a"] = false }, asks("ks-0", "b"),
			verdictAdded,
			joinAction{remove: "ks-0-0000000a", add: true},
			"",
		},
		"another name is there": {
			func(c *joinContext) { c.config.Members[0].ID = "old-0000000a" }, asks("ks-0", "b"), verdictRefused,
			joinAction{},
			"old-0000000a already uses the address ks-0.p:1",
		},
		"the name is elsewhere": {
			func(c *joinContext) { c.config.Members[0].Address = "other.p:1" }, asks("ks-0", "b"), verdictRefused, joinAction{}, "has the same name",
		},
		"too many": {func(c *joinContext) {
			for range maxMembers {
				c.config.Members = append(c.config.Members, node.Member{ID: "x-0000000a", Address: "x:1"})
			}
		}, asks("ks-3", "b"), verdictRefused, joinAction{}, "which is the maximum"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.NoError(t, tc.q.check())
			a, does := here(tc.change).decideJoin(tc.q)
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
