//go:build integration

package scenarios

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// keysteward runs a client command with the token of an admin.
func (l *launcher) keysteward(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	out := new(bytes.Buffer)
	err := l.Execute(t.Context(), l.ClientArgs(l.AdminToken(), name, args...), out, out)
	return out.String(), err
}

type sealStatus struct {
	wire.Seal

	Nodes []struct {
		State string `json:"state"`
	} `json:"nodes"`
}

func (l *launcher) sealStatus(t *testing.T) (s sealStatus) {
	t.Helper()
	out, err := l.keysteward(t, "seal", "status", "-o", "json")
	require.NoError(t, err, out)
	require.NoError(t, json.Unmarshal([]byte(out), &s))
	return s
}

// A key-encryption key is replaced while the cluster runs: the new one is added and verified on
// every node, and the old one is removed. Nodes that restart with only the new key disclose the
// same secrets. A node with only the old key is sealed.
func TestKEKRotationReplacesTheKey(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	next := l.Path("next-kek")
	writeNewKey(t, next)
	l.Flags = func(int) []string { return []string{"--seal", "file:" + next} }
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	out := filepath.Join(l.Path(), "before")
	_, err := l.keysteward(t, "allocate", "--pod", "v", "--pod-uid", podUID, "--keys", "2",
		"--out", out, "--layout", "teku")
	require.NoError(t, err)
	_, before := readPod(t, out, 2)

	var status sealStatus
	require.Eventually(t, func() bool { // every node has announced its keys
		status = l.sealStatus(t)
		return len(status.Keys) == 2 && len(status.Keys[0].Nodes) == 3 && len(status.Keys[1].Nodes) == 3
	}, patience, 50*time.Millisecond, "%+v", &status)
	require.True(t, status.Keys[0].Wraps && status.Keys[1].Wraps,
		"all keys of the bootstrapping node wrap the root key")
	output, err := l.keysteward(t, "seal", "verify", "-o", "json")
	require.NoError(t, err, output)
	var nodes []struct {
		Keys []wire.SealVerified `json:"keys"`
	}
	require.NoError(t, json.Unmarshal([]byte(output), &nodes))
	old := nodes[0].Keys[0].ID // of its first --seal flag
	output, err = l.keysteward(t, "seal", "remove", old)
	require.NoError(t, err, output)
	require.Eventually(t, func() bool { // all secrets are re-encrypted
		status = l.sealStatus(t)
		return len(status.Terms) == 1 && status.Terms[0].Term == 2 && status.CurrentTerm == 2
	}, patience, 50*time.Millisecond, "%+v", &status)
	l.restartWithOneKey(t, next)

	out = filepath.Join(l.Path(), "after")
	_, err = l.keysteward(t, "allocate", "--pod", "v", "--pod-uid", podUID, "--keys", "2",
		"--out", out, "--layout", "teku")
	require.NoError(t, err)
	_, after := readPod(t, out, 2)
	require.Equal(t, before, after)
}

// restartWithOneKey kills all nodes. Two restart with the remaining key, and the third with the
// removed one, which leaves it sealed.
func (l *launcher) restartWithOneKey(t *testing.T, next string) {
	t.Helper()
	removed := l.KEK
	l.KEK = next
	l.Flags = nil
	for i := range 3 {
		l.stopNode(t, i, syscall.SIGKILL)
	}
	require.NoError(t, l.Restart(t.Context()))
	require.NoError(t, l.AwaitReady(t.Context()))
	l.stopNode(t, 2, syscall.SIGKILL)
	l.KEK = removed
	require.NoError(t, l.Restart(t.Context()))
	requireSealed(t, l, "removed")
	out, err := l.keysteward(t, "seal", "verify")
	require.Error(t, err, "verify reports the sealed node")
	require.Contains(t, out, "no usable key-encryption key found on n3")
	l.KEK = next
}
