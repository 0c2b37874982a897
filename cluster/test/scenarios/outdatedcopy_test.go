//go:build integration

package scenarios

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/failpoint"
)

// A copy finds its original, and is killed as soon as it has written its mark. The original is then
// lost. The copy starts neither at its own address nor at the original's, until it is recovered.
func TestOutdatedCopyStaysMarkedAfterAKill(t *testing.T) {
	t.Parallel()
	points := failpoint.Folder(t.TempDir())
	l := newLauncherWithFailpoints(t, 2, points)
	const (
		original = 0
		copied   = 1
	)
	l.Founders = []string{nodeName(original) + "=" + l.RaftAddress(original)}
	l.Flags = func(int) []string { return []string{"--name", nodeName(original)} }
	l.startNode(t, original)
	before := l.awaitVoters(t, 1)
	l.stopNode(t, original, syscall.SIGTERM)
	require.NoError(t, os.CopyFS(l.DataDir(copied), os.DirFS(l.DataDir(original))))
	l.startNode(t, original)
	l.awaitVoters(t, 1)

	require.NoError(t, points.Arm(node.PointCopyMarked))
	l.startNode(t, copied)
	require.Equal(t, copied, l.awaitFailpoint(t, points, node.PointCopyMarked))
	l.stopNode(t, copied, syscall.SIGKILL)
	require.NoError(t, points.Release(node.PointCopyMarked))
	l.stopNode(t, original, syscall.SIGTERM)

	run := func(args ...string) (string, error) {
		var out bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		err := l.Execute(ctx, args, &out, &out)
		return out.String(), err
	}
	folder := []string{"--data-dir", l.DataDir(copied)}
	for _, place := range []int{copied, original} {
		out, err := run(slices.Concat(l.ServerArgs(place), folder, l.Flags(place))...)
		require.Error(t, err)
		require.Contains(t, out, "the data folder is an outdated copy")
	}
	for _, flag := range []string{"--inspect", "--yes"} {
		out, err := run(slices.Concat([]string{"cluster", "recover", flag}, folder)...)
		require.NoError(t, err, out)
		require.Contains(t, out, "outdated copy")
		require.Equal(t, flag == "--yes", strings.Contains(out, "never starts again. Otherwise both would sign"), out)
	}
	l.startNode(t, copied)
	require.Equal(t, before.ClusterID, l.awaitVoters(t, 1).ClusterID)
}
