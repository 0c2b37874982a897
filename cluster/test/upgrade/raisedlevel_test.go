//go:build integration

package upgrade

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
)

// For a release with the present level, this tests only that its restore survives a crash of all
// nodes.
//
//nolint:paralleltest // it needs the ports of TestReleasedBackupIsRestored
func TestLevelIsRaisedDuringARestore(t *testing.T) {
	forEachRelease(t, func(t *testing.T, from release) {
		t.Helper()
		c := openReleased(t, from, "n1", "n2", "n3")
		c.startChain()
		held := max(from.level, node.MinFeatureLevel)
		c.start(fmt.Sprint("KEYSTEWARD_MAX_FEATURE_LEVEL=", held))
		empty, err := c.client.Cluster(t.Context())
		require.NoError(t, err)
		require.Equal(t, held, empty.FeatureLevel)
		c.must("restore", from.file(backupFile), "--replace-cluster", empty.ClusterID, "--yes")
		for i := range members {
			require.NoError(t, c.nodes.Signal(i, syscall.SIGKILL))
			require.NoError(t, c.nodes.AwaitEnd(t.Context(), i))
		}
		c.nodes.Env = nil
		require.NoError(t, c.nodes.Restart(t.Context()))
		require.NoError(t, c.nodes.AwaitReady(t.Context()))
		c.await("the level is raised", func() bool {
			now, err := c.client.Cluster(t.Context())
			return err == nil && now.FeatureLevel == fsm.FeatureLevel
		})
		c.confirmRestore()
		c.must("audit", "verify")
		c.requireSecrets()
	})
}
