package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/node/format"
)

func TestMissingLeaderIsExplainedByAnOldAddress(t *testing.T) {
	t.Parallel()
	itemFor := func(reason string) *Item {
		f := factstest.New().Facts(facts.Report{Failing: map[string]string{facts.ClusterCheck: reason}})
		f.Status.LeaderID = ""
		return onlyItemOf(t, &missingLeader, f)
	}
	reason := "a is at new:1, but" + format.StillListens + "old:1"
	waits := itemFor("no leader: " + reason)
	require.Contains(t, waits.Text, "This node waits: "+reason)
	require.Contains(t, waits.Action, "before you stop it")

	other := itemFor("no leader: b at old:1 does not answer")
	require.NotContains(t, other.Action, "before you stop it")
	require.Equal(t, electionGrace, other.Grace)
}
