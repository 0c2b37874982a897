//go:build integration

package scenarios

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// All files in the leader's data folder are deleted while it runs. Another node becomes leader, the
// process stops with an error, and the node rejoins with an empty folder under a new ID.
func TestLeaderStopsWhenItsDataFolderIsEmptied(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	l.Flags = func(i int) []string { return []string{"--audit-file", l.Path(nodeName(i) + ".audit")} }
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	require.Eventually(t, func() bool {
		status, _ := l.requestKeys(t, "before", 1)
		return status == http.StatusOK
	}, 2*patience, pollTime)
	before := l.awaitVoters(t, 3)
	lost := 0
	for i := range 3 {
		if strings.HasPrefix(before.Leader, nodeName(i)+"-") {
			lost = i
		}
	}
	data := l.DataDir(lost)
	emptyFolder(t, data)
	began := time.Now()
	require.Eventually(t, func() bool { return !l.running(lost) }, 2*patience, pollTime,
		"the process continues without its data")
	t.Logf("the process ended after %v", time.Since(began))
	log := readText(t, l.LogFile(lost))
	require.Contains(t, log, "the data folder was deleted or replaced while the node ran")
	require.Contains(t, log, "docs/runbook.md#a-disk-is-lost")
	left, err := os.ReadDir(data)
	require.NoError(t, err)
	require.Empty(t, left, "the process wrote into the emptied folder")
	require.Eventually(t, func() bool {
		status, _ := l.requestKeys(t, "after", 1)
		return status == http.StatusOK
	}, 2*patience, pollTime)
	l.startNode(t, lost)
	var after wire.Cluster
	require.Eventually(t, func() bool {
		after = l.awaitVoters(t, 3)
		return !strings.Contains(idsIn(after), before.Leader)
	}, 2*patience, pollTime, "the lost node is still a member")
	for _, n := range after.Nodes {
		require.Equal(t, !strings.HasPrefix(n.ID, nodeName(lost)+"-"), strings.Contains(idsIn(before), n.ID), n.ID)
	}
}

// emptyFolder deletes files until none is left. Until its ID file is deleted, a running node can
// create a deleted file again.
func emptyFolder(t *testing.T, dir string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, file := range files {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, file.Name())))
		}
		require.Empty(t, files)
	}, patience, time.Millisecond)
}
