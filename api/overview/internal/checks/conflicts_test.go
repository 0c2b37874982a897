package checks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRetiredKeyIsNoReasonToStopAPodOfTheRemoteSigner(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	retired := c.ImportKey()
	c.ImportKey()
	c.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: factstest.Pod("ns", "remote"), Keys: 2}))
	c.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{retired}, Reason: fsm.RetiredOperator, Detail: "test", Force: true,
	}))
	advice := func(pod string, key []byte) string {
		conflict := facts.Conflict{
			Namespace: "ns", Pod: pod, UID: "ns-" + pod, Key: httpserver.Hex(key),
			First: time.Now().Add(-time.Hour), Last: time.Now(),
		}
		return onlyItemOf(t, &signingConflicts, c.Facts(facts.Report{Conflicts: []facts.Conflict{conflict}})).Action
	}
	require.Contains(t, advice("remote", retired), "remove it from the pod's validator client")
	require.Contains(t, advice("remote", c.ImportKey()), "Stop the pod")
	require.Contains(t, advice("files", retired), "Stop the pod")
	require.Contains(t, advice("stranger", retired), "Stop the pod")
}
