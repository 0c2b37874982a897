package scenarios

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/keystore"
)

// This file proves that killing the leader neither repeats nor loses a deposit. Four pods request
// keys from a local cluster of real processes, and the leader gets SIGKILL once a deposit is
// signed. Every request must still succeed, and the chain must have exactly one deposit for each
// key. After the killed node has restarted, every node must list the keys and sign, and the
// followers must redirect.

func TestLeaderKillCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir).up()
	const (
		pods = 4
		each = 8
	)
	out := func(i int) string { return filepath.Join(dir, "pods", "p"+strconv.Itoa(i)) }

	ends := make(chan error, pods)
	for i := range pods {
		go func() {
			_, err := l.keysteward("allocate",
				"--pod", "p"+strconv.Itoa(i),
				"--keys", strconv.Itoa(each),
				"--out", out(i),
				"--layout", string(keystore.Layouts()[i]))
			ends <- err
		}()
	}
	// Some deposits are signed, but not all keys are deposited.
	require.Eventually(t, func() bool {
		return len(depositEvents(t, l.file().Chain)) > 0 || depositsBegun(t, l) > 0
	}, patience, 5*time.Millisecond)
	killed := l.leader()
	require.NoError(t, syscall.Kill(killed.PID, syscall.SIGKILL))
	for range pods {
		require.NoError(t, <-ends)
	}
	var keys []string
	for i := range pods {
		have, _ := readPod(t, out(i), each)
		keys = append(keys, have...)
	}
	requireDepositedOnce(t, l.file().Chain, keys)

	page := get[wire.KeyPage](t, l.leader().API+"/v1/keys?limit=1000", l.file().AdminTokenFile)
	require.Len(t, page.Keys, pods*each, "no more keys than requested")

	l.await("stopped: killed by SIGKILL")
	l.signal(syscall.SIGHUP)
	l.await("restarted, PID")
	require.Eventually(t, func() bool {
		for _, n := range l.file().Nodes {
			if n.ID == killed.ID {
				return n.PID != killed.PID
			}
		}
		return false
	}, patience, 10*time.Millisecond, "cluster.json has the new process ID")
	l.awaitCaughtUp()
	requireDepositedOnce(t, l.file().Chain, keys)
	requireEveryNodeShows(t, l, keys)
	requireFollowersRedirect(t, l)
	requireEveryNodeSigns(t, l)
}

func requireEveryNodeShows(t *testing.T, l *launcherProcess, keys []string) {
	t.Helper()
	for _, n := range l.file().Nodes {
		require.EventuallyWithT(t, func(c *assert.CollectT) { // once it has applied the allocations
			status, page := ask(t, http.MethodGet, n.API+"/assignments", "", asJSON, nil)
			require.Equal(c, http.StatusOK, status)
			for _, key := range keys {
				require.Contains(c, string(page), key)
			}
		}, patience, pollTime, n.ID)
	}
}

func requireFollowersRedirect(t *testing.T, l *launcherProcess) {
	t.Helper()
	file := l.file()
	want := []int{http.StatusOK, http.StatusTemporaryRedirect, http.StatusTemporaryRedirect}
	require.EventuallyWithT(t, func(c *assert.CollectT) { // once all nodes know the leader
		var statuses []int
		for _, n := range file.Nodes {
			status, _ := ask(t, http.MethodGet, n.API+"/v1/keys?consistency=linearizable",
				file.AdminTokenFile, asJSON, nil)
			statuses = append(statuses, status)
		}
		assert.ElementsMatch(c, want, statuses)
	}, patience, pollTime)
}

func requireEveryNodeSigns(t *testing.T, l *launcherProcess) {
	t.Helper()
	pod := newSigningPod(t, l.dir, "signer")
	chain := pod.file.Beacon
	slot := chain.Slot(time.Now())
	for node := range pod.file.Nodes {
		pod.signs(node, pod.keys[0], chain.Attestation(slot, 0))
		refusal := pod.refused(node, pod.keys[0], chain.Attestation(slot, 1),
			http.StatusPreconditionFailed)
		require.Contains(t, refusal, "could be slashed")
	}
}

// depositsBegun counts deposits that the cluster has signed.
func depositsBegun(t *testing.T, l *launcherProcess) (count int) {
	t.Helper()
	status, answer := ask(t, http.MethodGet, l.leader().API+"/v1/deposits",
		l.file().AdminTokenFile, asJSON, nil)
	var page wire.DepositPage
	if status != http.StatusOK || json.Unmarshal(answer, &page) != nil {
		return 0
	}
	for _, d := range page.Deposits {
		if len(d.Attempts) > 0 {
			count++
		}
	}
	return count
}
