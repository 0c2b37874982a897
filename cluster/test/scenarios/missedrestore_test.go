//go:build integration

package scenarios

import (
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A node that was taken for lost continues after another one was recovered. It needs no leader for
// repeats and for messages that cannot be slashed.
func TestNodeThatMissedRestoreSignsNothing(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	book := readRunbook(t)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	pod := newSigningPod(t, l.Path(), "validator")
	old := 1
	if strings.HasPrefix(l.awaitVoters(t, 3).Leader, nodeName(old)) {
		old = 2
	}
	requests := [][]byte{pod.file.Beacon.Attestation(pod.epoch(0), 0), pod.file.Beacon.SyncMessage(pod.epoch(0))}
	for _, request := range requests {
		pod.signs(old, pod.keys[0], request)
	}

	l.stopNode(t, 0, syscall.SIGKILL)
	l.stopNode(t, 3-old, syscall.SIGKILL)
	pod.signs(old, pod.keys[0], requests[1])
	book.mustRun(t, l, quorumLost, "keysteward cluster recover --data-dir /var/lib/keysteward --yes",
		"/var/lib/keysteward", l.DataDir(0))
	l.startNode(t, 0)
	require.Eventually(t, func() bool {
		_, answer := ask(t, http.MethodGet, l.API(old)+"/readyz", "", asJSON, nil)
		return strings.Contains(string(answer), "missed a restore")
	}, patience, pollTime)
	for _, request := range requests {
		require.Contains(t, pod.refused(old, pod.keys[0], request, http.StatusInternalServerError),
			"another member reports restore 1")
	}
}
