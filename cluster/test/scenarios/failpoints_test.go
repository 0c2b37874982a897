//go:build integration

package scenarios

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/test/programs"
)

// This file stops nodes at failpoints.

// newLauncherWithFailpoints returns a launcher whose nodes stop at the failpoints armed in a
// folder.
func newLauncherWithFailpoints(t *testing.T, nodes int, points failpoint.Folder, flags ...string) *launcher {
	t.Helper()
	binary := programs.Path(t, "keysteward-failpoints")
	l := newLauncher(t, nodes)
	l.Use(binary)
	l.Env = []string{failpoint.Variable + "=" + string(points)}
	l.Flags = func(int) []string { return flags }
	return l
}

// awaitFailpoint waits until a node stops at the failpoint, and returns its index.
func (l *launcher) awaitFailpoint(t *testing.T, points failpoint.Folder, point failpoint.Name) (node int) {
	t.Helper()
	pid := 0
	require.Eventually(t, func() bool {
		var err error
		pid, err = points.Caught(point)
		return err == nil && pid != 0
	}, patience, pollTime/10, "no leader reaches %s", point)
	for i := range l.Count() {
		if l.PID(i) == pid {
			return i
		}
	}
	require.FailNow(t, "the process at the failpoint is no node", "%s: %d", point, pid)
	return -1
}

// killAtFailpoint kills the node at the failpoint and restarts it.
func (l *launcher) killAtFailpoint(t *testing.T, points failpoint.Folder, point failpoint.Name, node int) {
	t.Helper()
	l.stopNode(t, node, syscall.SIGKILL)
	require.NoError(t, points.Release(point))
	require.NoError(t, l.Restart(t.Context()))
}

// pauseAtFailpoint pauses the node at the failpoint until another one leads, and then lets it
// continue.
func (l *launcher) pauseAtFailpoint(t *testing.T, points failpoint.Folder, point failpoint.Name, node int) {
	t.Helper()
	require.NoError(t, l.Signal(node, syscall.SIGSTOP))
	l.awaitLeader(t, node)
	require.NoError(t, points.Release(point))
	require.NoError(t, l.Signal(node, syscall.SIGCONT))
}
