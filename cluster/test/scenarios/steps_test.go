//go:build integration

package scenarios

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local"
)

// initialMembers is the number of nodes that bootstrap a cluster that grows later.
const initialMembers = 3

// launcher is a cluster whose test performs the steps of keysteward-local one by one.
type launcher struct{ *local.Nodes }

func withTLS(o *local.NodesOptions) { o.TLS = true }

// newLauncher returns a launcher with secrets and a running chain. Its nodes are not started yet.
func newLauncher(t *testing.T, nodes int, options ...func(*local.NodesOptions)) *launcher {
	t.Helper()
	l := openLauncher(t, nodes, options...)
	require.NoError(t, l.StartChain(t.Context()))
	return l
}

// openLauncher returns a launcher that has started nothing.
func openLauncher(t *testing.T, count int, options ...func(*local.NodesOptions)) *launcher {
	t.Helper()
	keysteward, _ := binaries(t)
	o := local.NodesOptions{Dir: t.TempDir(), Keysteward: keysteward, Count: count}
	for _, option := range options {
		option(&o)
	}
	nodes, err := local.OpenNodes(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, errors.Join(nodes.Stop(), nodes.Close()))
		require.Empty(t, processesOf(o.Dir), "processes still run")
		if t.Failed() {
			for i := range count {
				t.Logf("log of %s:\n%s", nodeName(i), nodes.LogTail(nodeName(i)))
			}
		}
	})
	return &launcher{nodes}
}

// startNode starts a node that is not running.
func (l *launcher) startNode(t *testing.T, i int) {
	t.Helper()
	require.NoError(t, l.StartNode(t.Context(), i))
}

// stopNode sends a signal to a node and waits until its process ends.
func (l *launcher) stopNode(t *testing.T, i int, sig os.Signal) {
	t.Helper()
	require.NoError(t, l.Signal(i, sig))
	require.NoError(t, l.AwaitEnd(t.Context(), i))
}

func (l *launcher) running(i int) bool {
	_, ended := l.Ended(i)
	return !ended
}

// writeNewKey writes a random key-encryption key.
func writeNewKey(t *testing.T, path string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(randomHex()+"\n"), 0o600))
}

// randomHex returns 32 random bytes in hexadecimal.
func randomHex() string {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret)
	return hex.EncodeToString(secret)
}

func requireMode(t *testing.T, path string, want os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, want, info.Mode().Perm(), path)
}
