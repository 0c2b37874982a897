//go:build integration

package scenarios

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/test/porttest"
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

	require.NoError(t, points.Arm(datadir.PointMarked))
	l.startNode(t, copied)
	require.Equal(t, copied, l.awaitFailpoint(t, points, datadir.PointMarked))
	l.stopNode(t, copied, syscall.SIGKILL)
	require.NoError(t, points.Release(datadir.PointMarked))
	l.stopNode(t, original, syscall.SIGTERM)

	folder := []string{"--data-dir", l.DataDir(copied)}
	for _, place := range []int{copied, original} {
		out, err := l.runToEnd(t, slices.Concat(l.ServerArgs(place), folder, l.Flags(place))...)
		require.Error(t, err)
		require.Contains(t, out, "the data folder exists twice")
	}
	for _, flag := range []string{"--inspect", "--yes"} {
		out, err := l.runToEnd(t, slices.Concat([]string{"cluster", "recover", flag}, folder)...)
		require.NoError(t, err, out)
		require.Contains(t, out, "the data folder exists twice")
		require.Equal(t, flag == "--yes", strings.Contains(out, "Otherwise both would sign"), out)
	}
	l.startNode(t, copied)
	require.Equal(t, before.ClusterID, l.awaitVoters(t, 1).ClusterID)
}

// runToEnd runs the program with exactly these arguments, and returns all that it has printed.
func (l *launcher) runToEnd(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err := l.Execute(ctx, args, &out, &out)
	return out.String(), err
}

// runElsewhere runs the first node on a folder at other addresses, until it stops.
func (l *launcher) runElsewhere(t *testing.T, folder string) (string, error) {
	t.Helper()
	raft := porttest.Reserve(t).String()
	return l.runToEnd(t, append(l.ServerArgs(0), "--data-dir", folder, "--raft-addr", raft, "--advertise-raft", raft,
		"--api-addr", address(0), "--signer-addr", address(0), "--audit-file", filepath.Join(t.TempDir(), "audit"))...)
}

// A node meets its twin, and the operator follows its advice with the folder that lacks a block.
func TestRecoveryCoversWhatTheOtherFolderSigned(t *testing.T) {
	t.Parallel()
	for name, olderIsMarked := range map[string]bool{"older folder marked": true, "newer folder marked": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLauncher(t, 1)
			require.NoError(t, l.StartNodes(t.Context()))
			require.NoError(t, l.InitSeed(t.Context()))
			pod := newSigningPod(t, l.Path(), "before")
			startOn := func(folder string) {
				l.Flags = func(int) []string { return []string{"--data-dir", folder} }
				l.startNode(t, 0)
				l.awaitVoters(t, 1)
			}
			newer := l.DataDir(0)
			older := filepath.Join(t.TempDir(), "older")
			l.stopNode(t, 0, syscall.SIGTERM)
			require.NoError(t, os.CopyFS(older, os.DirFS(newer)))
			startOn(newer)
			pod.awaitHealth(0, "UP")
			slot := pod.epoch(0)
			pod.signs(0, pod.keys[0], pod.file.Beacon.Block(slot, 0))

			marked := older
			if !olderIsMarked {
				marked = newer
				l.stopNode(t, 0, syscall.SIGTERM)
				startOn(older)
			}
			l.requireAdviceToRecover(t, marked)

			l.stopNode(t, 0, syscall.SIGTERM)
			out, err := l.runToEnd(t, "cluster", "recover", "--yes", "--data-dir", older)
			require.NoError(t, err, out)
			startOn(older)
			out, err = l.keysteward(t, "restore", "confirm", "--validators-stopped", "--wait")
			require.NoError(t, err, out)
			out, err = l.keysteward(t, "allocate", "--remote-signer", "--pod", pod.name, "--keys", "2",
				"--pod-uid", path.Base(pod.user), "--layout", "teku", "--out", filepath.Join(t.TempDir(), "pod"))
			require.NoError(t, err, out)
			// The first request for a current slot stores the watermark, even if it is refused.
			signer := pod.client(0)
			defer signer.Close()
			_, _ = signer.Sign(t.Context(), pod.keys[0], pod.file.Beacon.Attestation(pod.epoch(0), 0))
			require.Contains(t,
				pod.refused(0, pod.keys[0], pod.file.Beacon.Block(slot, 1), http.StatusPreconditionFailed),
				"another validator may have signed")
		})
	}
}

// requireAdviceToRecover starts a twin of the running node on the folder.
func (l *launcher) requireAdviceToRecover(t *testing.T, folder string) {
	t.Helper()
	stopped, err := l.runElsewhere(t, folder)
	require.Error(t, err)
	inspected, err := l.runToEnd(t, "cluster", "recover", "--inspect", "--data-dir", folder)
	require.NoError(t, err, inspected)
	for _, out := range []string{stopped, inspected} {
		require.Regexp(t, `(?s)exists twice.*Stop both\snodes.*Then run keysteward cluster recover`, out)
		require.NotRegexp(t, "the original|outdated copy", out)
	}
}
