//go:build integration

package scenarios

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/stablestore"
)

// A member whose data folder has the previous format is killed at each step of converting its term
// and vote. It restarts as the same member each time.
func TestNodeIsKilledWhileConvertingTermAndVote(t *testing.T) {
	t.Parallel()
	points := failpoint.Folder(t.TempDir())
	l := newLauncherWithFailpoints(t, 3, points)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	before := idsIn(l.awaitVoters(t, 3))
	steps := []failpoint.Name{datadir.PointStableMissing, datadir.PointStableUncounted, datadir.PointStableCounts}
	for _, point := range steps {
		l.stopNode(t, 1, syscall.SIGKILL)
		data := l.DataDir(1)
		require.NoError(t, errors.Join(os.Remove(filepath.Join(data, "format")),
			os.Remove(filepath.Join(data, stablestore.File))))
		require.NoError(t, points.Arm(point))
		l.startNode(t, 1)
		require.Equal(t, 1, l.awaitFailpoint(t, points, point))
		l.stopNode(t, 1, syscall.SIGKILL)
		require.NoError(t, points.Release(point))
		l.startNode(t, 1)
		require.Eventually(t, func() bool { // the others may notice its end late
			status, _ := ask(t, http.MethodGet, l.API(1)+"/readyz", "", asJSON, nil)
			return status == http.StatusOK
		}, 2*patience, pollTime, "not ready after it was killed at %s", point)
		for _, n := range l.awaitVoters(t, 3).Nodes {
			require.Contains(t, before, n.ID, "it became a new member")
		}
	}
	require.Eventually(t, func() bool {
		status, _ := l.requestKeys(t, "after", 1)
		return status == http.StatusOK
	}, 2*patience, pollTime)
}
