package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
)

func TestPromotionNeedsACurrentMember(t *testing.T) {
	t.Parallel()
	c := &leaderView{clusterID: "c0de"}
	m := node.Member{ID: "n4-0a", Address: "n4:8300"}
	const commit = 1000
	for name, tc := range map[string]struct {
		id   Identity
		err  error
		says string // empty: none
	}{
		"has all":      {Identity{ID: "n4-0a", ClusterID: "c0de", Applied: commit}, nil, ""},
		"is ahead":     {Identity{ID: "n4-0a", ClusterID: "c0de", Applied: commit + 9}, nil, ""},
		"lacks little": {Identity{ID: "n4-0a", ClusterID: "c0de", Applied: commit - node.MaxPromotionLag}, nil, ""},
		"lacks one more": {
			Identity{ID: "n4-0a", ClusterID: "c0de", Applied: commit - node.MaxPromotionLag - 1},
			nil,
			"is 65 log entries behind",
		},
		"has nothing": {Identity{ID: "n4-0a", ClusterID: "c0de"}, nil, "is 1000 log entries behind"},
		"silent":      {Identity{}, errSilent, "does not answer"},
		"another disk": {Identity{ID: "n4-0b", ClusterID: "c0de", Applied: commit}, nil, "n4-0b, " +
			"is at its address n4:8300"},
		"another cluster": {
			Identity{ID: "n4-0a", ClusterID: "beef", Applied: commit},
			nil,
			"has not yet recorded that it belongs to cluster c0de",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			why := c.promotionProblem(m, tc.id, tc.err, commit)
			if tc.says == "" {
				require.Empty(t, why)
				return
			}
			require.Contains(t, why, tc.says)
		})
	}
}

func TestLeadershipNeedsAHealthyVoter(t *testing.T) {
	t.Parallel()
	voter := node.Member{ID: "n4-0a", Address: "n4:8300", Voter: true}
	healthy := Identity{ID: "n4-0a"}
	for name, tc := range map[string]struct {
		change func(m *node.Member, id *Identity, err *error)
		says   string // empty: none
	}{
		"healthy":      {func(*node.Member, *Identity, *error) {}, ""},
		"no vote":      {func(m *node.Member, _ *Identity, _ *error) { m.Voter = false }, "non-voting"},
		"silent":       {func(_ *node.Member, _ *Identity, err *error) { *err = errSilent }, "does not answer"},
		"another disk": {func(_ *node.Member, id *Identity, _ *error) { id.ID = "n4-0b" }, "lost its disk: n4-0b"},
		"sealed":       {func(_ *node.Member, id *Identity, _ *error) { id.Sealed = true }, "is sealed"},
		"low disk": {func(_ *node.Member, id *Identity, _ *error) {
			id.LowDisk = true
			id.Unfit = true
		}, "free disk space"},
		"unfit": {func(_ *node.Member, id *Identity, _ *error) { id.Unfit = true }, "should not lead"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := voter
			id := healthy
			err := error(nil)
			tc.change(&m, &id, &err)
			why := leadershipProblem(m, id, err)
			if tc.says == "" {
				require.Empty(t, why)
				return
			}
			require.Contains(t, why, tc.says)
		})
	}
}
