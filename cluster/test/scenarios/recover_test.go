//go:build integration

package scenarios

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// awaitVoters waits until the cluster has exactly want reachable voters.
func (l *launcher) awaitVoters(t *testing.T, want int) (c wire.Cluster) {
	t.Helper()
	var out string
	require.Eventually(t, func() bool {
		var err error
		c = wire.Cluster{}
		out, err = l.keysteward(t, "cluster", "status", "-o", "json")
		if err != nil || json.Unmarshal([]byte(out), &c) != nil || c.Leader == "" {
			return false
		}
		for _, n := range c.Nodes {
			if !n.Voter || n.Lag < 0 || n.API == "" {
				return false
			}
		}
		return len(c.Nodes) == want
	}, 2*patience, pollTime, "not %d voters: %s", want, &out)
	return c
}

// TestQuorumIsLostAndRecovered runs the runbook's commands for a lost quorum: two of three disks
// are lost, the remaining node becomes the only member, and the others join under new IDs. Then it
// changes members manually.
func TestQuorumIsLostAndRecovered(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	book := readRunbook(t)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	require.Eventually(t, func() bool {
		status, _ := l.requestKeys(t, "before", 2)
		return status == http.StatusOK
	}, 2*patience, pollTime)
	before := l.awaitVoters(t, 3)
	data := func(i int) string { return l.Path(nodeName(i), "data") }
	recoverFrom := func(i int, how string) (string, error) {
		return book.run(t, l, quorumLost,
			"keysteward cluster recover --data-dir /var/lib/keysteward "+how, "/var/lib/keysteward", data(i))
	}

	out, err := recoverFrom(0, "--inspect")
	require.Error(t, err)
	require.Contains(t, out, "data folder is in use by another process")
	for i := range 3 {
		l.stopNode(t, i, syscall.SIGKILL)
	}
	newest := 0
	last := ""
	number := regexp.MustCompile(`last entry +term (\d+), index (\d+)`)
	for i := range 3 {
		out, err = recoverFrom(i, "--inspect")
		require.NoError(t, err, out)
		m := number.FindStringSubmatch(out)
		require.NotNil(t, m, out)
		if at := strings.Repeat("0", 12-len(m[1])) + m[1] + strings.Repeat("0", 12-len(m[2])) + m[2]; at > last {
			newest = i
			last = at
		}
	}
	for i := range 3 {
		if i != newest {
			require.NoError(t, os.RemoveAll(data(i)))
		}
	}
	out, err = book.run(t, l, quorumLost,
		"keysteward cluster recover --data-dir /var/lib/keysteward --yes", "/var/lib/keysteward --yes",
		data(newest))
	require.Error(t, err, "recovery needs --yes")
	require.Contains(t, out, "data folder unchanged")
	out, err = recoverFrom(newest, "--yes")
	require.NoError(t, err, out)
	require.Contains(t, out, "is the only member of cluster "+before.ClusterID)
	require.Contains(t, out, "Changes that only the lost nodes had stored are lost")
	copies, err := filepath.Glob(filepath.Join(data(newest), "before-recovery-*"))
	require.NoError(t, err)
	require.Len(t, copies, 1)

	l.startNode(t, newest)
	single := l.awaitVoters(t, 1)
	require.Equal(t, before.ClusterID, single.ClusterID)
	require.Greater(t, single.Term, before.Term)
	for i := range 3 {
		if i != newest {
			l.startNode(t, i)
		}
	}
	after := l.awaitVoters(t, 3)
	require.Equal(t, 1, after.FailureTolerance)
	for _, n := range after.Nodes {
		require.Equal(t, strings.HasPrefix(n.ID, nodeName(newest)), strings.Contains(idsIn(before), n.ID), n.ID)
	}
	l.confirmRecovery(t, book)
	book.requireAllRun(t, quorumLost)
	l.changeMembersManually(t, book)
	book.requireAllRun(t, nodeDown)
}

// Sections of the runbook.
const (
	quorumLost = "The quorum is lost"
	nodeDown   = "A node is down"
)

func idsIn(c wire.Cluster) string {
	var ids []string
	for _, n := range c.Nodes {
		ids = append(ids, n.ID)
	}
	return strings.Join(ids, " ")
}

// confirmRecovery requires that keys are quarantined until an operator confirms the recovery, as
// after a restore.
func (l *launcher) confirmRecovery(t *testing.T, book *runbook) {
	t.Helper()
	out, err := l.keysteward(t, "keys", "list", "--state", "held")
	require.NoError(t, err)
	require.Contains(t, out, "0 keys; total: resting 2")
	require.Contains(t, book.mustRun(t, l, quorumLost, "keysteward restore status"), "RESTORED, NOT CONFIRMED")
	require.Eventually(t, func() bool {
		out, err = book.run(t, l, quorumLost, "keysteward restore status")
		return err == nil && strings.Contains(out, "ready to confirm: ")
	}, 2*patience, pollTime, "%s", latest(&out))
	require.Contains(t, out, ": keysteward restore confirm --validators-stopped --wait\n")
	book.mustRun(t, l, backupAndRestore, "keysteward restore confirm --validators-stopped --wait")
	book.mustRun(t, l, backupAndRestore, "keysteward keys confirm-stopped --all-adopted")
	status, answer := l.requestKeys(t, "before", 2) // the pod gets the same keys
	require.Equal(t, http.StatusOK, status, "%s", answer)
	require.Contains(t, book.mustRun(t, l, backupAndRestore, "keysteward deposits resume"),
		"payments are held after a restore")
}

// changeMembersManually transfers leadership, and removes and adds members by command.
func (l *launcher) changeMembersManually(t *testing.T, book *runbook) {
	t.Helper()
	c := l.awaitVoters(t, 3)
	for _, n := range c.Nodes {
		out, err := l.keysteward(t, "cluster", "transfer", n.ID)
		require.NoError(t, err, out)
		require.Equal(t, n.ID+" is the leader\n", out)
	}
	out, err := l.keysteward(t, "cluster", "remove", nodeName(0))
	require.Error(t, err)
	require.Contains(t, out+err.Error(), "the loss of 0 voters instead of 1")
	l.stopNode(t, 0, syscall.SIGKILL)
	require.Eventually(t, func() bool {
		out, err = l.keysteward(t, "cluster", "status")
		return err == nil && strings.Contains(out, "unreachable") &&
			strings.Contains(out, "WARNING: the cluster stops if one more of its 3 voters is lost")
	}, patience, pollTime, "%s", latest(&out))
	out, err = l.keysteward(t, "cluster", "remove", nodeName(1), "--force")
	require.Error(t, err)
	require.Contains(t, out+err.Error(), "quorum-at-risk")
	book.mustRun(t, l, nodeDown, "keysteward cluster remove n2", "n2", nodeName(0))
	l.awaitVoters(t, 2)
	l.startNode(t, 0) // with its old data
	require.Eventually(t, func() bool {
		_, answer := ask(t, http.MethodGet, l.API(0)+"/readyz", "", asJSON, nil)
		out = string(answer)
		return strings.Contains(out, "this node was removed from cluster")
	}, patience, pollTime, "%s", latest(&out))
	l.stopNode(t, 0, syscall.SIGKILL)
	require.NoError(t, os.RemoveAll(l.Path(nodeName(0), "data")))
	l.startNode(t, 0)
	l.awaitVoters(t, 3)
}
