//go:build integration

package scenarios

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRunbookMovesMembers follows the manual for all members, then for one.
func TestRunbookMovesMembers(t *testing.T) {
	t.Parallel()
	const (
		section = "Move data folders"
		nodes   = 3
	)
	book := readRunbook(t)
	l := newLauncher(t, nodes)
	for i := range nodes {
		l.startNode(t, i)
	}
	before := l.awaitVoters(t, nodes)
	spare, err := l.FreePorts(t.Context(), nodes+1)
	require.NoError(t, err)
	shows := func(command string, wanted ...string) {
		t.Helper()
		var out string
		require.Eventually(t, func() bool {
			out, _ = book.run(t, l, section, command)
			return !slices.ContainsFunc(wanted, func(text string) bool { return !strings.Contains(out, text) })
		}, 2*patience, pollTime, "%s", latest(&out))
	}

	for i := range nodes {
		l.stopNode(t, i, syscall.SIGTERM)
	}
	for i := range nodes {
		l.MoveRaftPort(i, spare[i])
	}
	l.startNode(t, 0)
	shows("keysteward status", "Members have new addresses")
	l.startNode(t, 1)
	l.startNode(t, 2)
	require.Equal(t, before.ClusterID, l.awaitVoters(t, nodes).ClusterID)
	shows("keysteward cluster status", address(spare[0]), address(spare[1]), address(spare[2]))

	l.stopNode(t, 1, syscall.SIGTERM)
	l.MoveRaftPort(1, spare[nodes])
	l.startNode(t, 1)
	for _, i := range []int{0, 2} { // a hook of a certificate renewal ends no node
		require.NoError(t, l.Signal(i, syscall.SIGHUP))
	}
	require.Eventually(t, func() bool {
		_, err := book.run(t, l, section, "keysteward cluster join", "n2.new.example:8300", address(spare[nodes]))
		return err == nil
	}, patience, pollTime)
	shows("keysteward cluster status", address(spare[nodes]))
	for i, n := range l.awaitVoters(t, nodes).Nodes {
		require.Equal(t, before.Nodes[i].ID, n.ID)
	}
	book.requireAllRun(t, section)
}
