//go:build integration

package scenarios

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The removed node is the first in all lists of servers and signers.
func TestRemovedNodeSendsItsCallersToTheMembers(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3, withTLS)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	pod := newSigningPod(t, l.Path(), "pod")
	program, _ := binaries(t)
	run := func(nodes int, args ...string) (string, error) {
		var servers []string
		for _, n := range pod.file.Nodes[:nodes] {
			servers = append(servers, n.API)
		}
		args = append(args, "--server", strings.Join(servers, ","),
			"--token-file", pod.file.AdminTokenFile, "--ca-file", pod.file.CAFile)
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		return string(out), err
	}

	out, err := run(3, "cluster", "remove", "n1", "--force")
	require.NoError(t, err, out)
	require.Contains(t, out, "--signer of every signer-proxy to the remaining members: n2, n3.")
	require.Regexp(t, `--peers n2=\S+,n3=\S+\n$`, out)

	require.Eventually(t, func() bool {
		out, _ = run(1, "status")
		return strings.Contains(out, "This node was removed")
	}, patience, pollTime, "%s", latest(&out))
	require.NotContains(t, strings.ToLower(out), "no leader")
	out, err = run(1, "cluster", "status")
	require.Error(t, err)
	require.Contains(t, out, "was removed")

	slot := pod.epoch(0)
	for _, request := range [][]byte{pod.file.Beacon.Block(slot, 0), pod.file.Beacon.SyncMessage(slot)} {
		refusal := pod.refused(0, pod.keys[0], request, http.StatusInternalServerError)
		require.Equal(t, "signer unavailable: this node was removed from its cluster", refusal)
	}
	pod.awaitHealth(0, "DOWN")
	pod.requireProxied(slot)

	out, err = run(3, "cluster", "status")
	require.NoError(t, err, out)
	out, _ = run(3, "status")
	require.NotContains(t, out, "was removed")
}
