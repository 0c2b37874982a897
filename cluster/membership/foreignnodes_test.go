package membership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJoinIgnoresAForeignNodeThatAnswersFirst(t *testing.T) {
	t.Parallel()
	rejects := joinAnswer{Verdict: verdictOtherCluster, ClusterID: "b"}
	invites := joinAnswer{Verdict: verdictInvited, ClusterID: "b"}
	follower := joinAnswer{Verdict: verdictNoLeader, ClusterID: "a"}
	leader := joinAnswer{Verdict: verdictInvited, ClusterID: "a"}
	empty := joinAnswer{Verdict: verdictEmpty}
	for name, c := range map[string]struct {
		own           string
		answers, want []joinAnswer
	}{
		"a member is not told to delete its data": {"a", []joinAnswer{rejects, follower}, []joinAnswer{follower}},
		"a volume of another cluster is reported": {"a", []joinAnswer{rejects, empty}, []joinAnswer{rejects, empty}},
		"a new node follows most nodes": {
			"", []joinAnswer{invites, follower, leader}, []joinAnswer{follower, leader},
		},
		"no node has a cluster": {"", []joinAnswer{empty}, []joinAnswer{empty}},
	} {
		got, err := keepOneCluster(c.answers, c.own)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
	_, err := keepOneCluster([]joinAnswer{invites, leader}, "")
	require.ErrorContains(t, err, "different clusters (a and b)")
}
