package local

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/logtest"
)

// startWithSignals returns a launcher with fake nodes that handles signals until the test ends.
func startWithSignals(
	t *testing.T, killAfter time.Duration, how ...string,
) (*launcher, chan os.Signal, context.Context, *logtest.Log) {
	t.Helper()
	v, _ := fakeCluster(t, how...)
	out := new(logtest.Log)
	l := &launcher{
		console:   &console{out: out},
		nodes:     v,
		config:    v.config,
		folder:    v.config.folder,
		killAfter: killAfter,
	}
	v.onUnexpectedExit = l.reportUnexpectedExit
	v.grace = time.Hour
	require.NoError(t, v.start(t.Context()))
	for i := range how {
		awaitLog(t, v.config, i, "ready", 1)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	signals := make(chan os.Signal)
	finished := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.handleSignals(ctx, signals, finished, cancel)
	}()
	t.Cleanup(func() {
		close(finished)
		<-done
		v.kill()
		require.NoError(t, v.close())
		cancel(nil)
	})
	return l, signals, ctx, out
}

func TestSecondSignalKills(t *testing.T) {
	t.Parallel()
	l, signals, ctx, _ := startWithSignals(t, 0, "stubborn", "polite")
	signals <- os.Interrupt
	<-ctx.Done()
	require.ErrorIs(t, context.Cause(ctx), errInterrupted)
	require.True(t, l.nodes.process(0).running(), "nodes stop at the end of the run")
	signals <- syscall.SIGTERM
	for i := range 2 {
		<-l.nodes.process(i).done
		require.Equal(t, "killed by SIGKILL", l.nodes.process(i).outcome())
	}
}

func TestRepeatedSignalIsIgnored(t *testing.T) {
	t.Parallel()
	l, signals, ctx, _ := startWithSignals(t, time.Hour, "stubborn")
	signals <- os.Interrupt
	signals <- syscall.SIGTERM
	signals <- syscall.SIGTERM // received only after the previous one was handled
	<-ctx.Done()
	require.True(t, l.nodes.process(0).running())
	l.nodes.mu.Lock()
	defer l.nodes.mu.Unlock()
	require.False(t, l.nodes.stopping)
}

func TestHangupRestartsStoppedNodes(t *testing.T) {
	t.Parallel()
	l, signals, ctx, out := startWithSignals(t, time.Hour, "polite", "polite")
	l.clusterFile = &ClusterFile{Nodes: make([]ClusterNode, 2)}
	signals <- syscall.SIGHUP
	require.Eventually(t, func() bool {
		return strings.Contains(out.String(), "all nodes are running")
	}, patience, time.Millisecond)

	old := l.nodes.process(1)
	require.NoError(t, old.signal(syscall.SIGKILL))
	require.Eventually(t, func() bool { return strings.Contains(out.String(), "n2 (PID ") }, patience, time.Millisecond)
	require.Contains(t, out.String(), "stopped: killed by SIGKILL. Restart it: kill -HUP ")
	signals <- syscall.SIGHUP
	require.Eventually(t, func() bool { return strings.Contains(out.String(), "n2 restarted") },
		patience, time.Millisecond)
	signals <- syscall.SIGHUP // received only after the previous one was handled
	file, err := ReadClusterFile(l.folder.path)
	require.NoError(t, err)
	require.Equal(t, l.nodes.process(1).pid(), file.Nodes[1].PID)
	require.NotEqual(t, old.pid(), file.Nodes[1].PID)
	require.NoError(t, ctx.Err())
}

func TestKeystewardIsFound(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	binary := filepath.Join(dir, "keysteward")
	require.NoError(t, os.WriteFile(binary, []byte("#!/bin/sh\n"), 0o700))
	found, err := findKeysteward(binary)
	require.NoError(t, err)
	require.Equal(t, binary, found)
	require.NoError(t, os.Chmod(binary, 0o600))
	_, err = findKeysteward(binary)
	require.ErrorIs(t, err, ErrBinary, "not executable")
	_, err = findKeysteward("")
	require.ErrorIs(t, err, ErrBinary, "neither next to the test binary nor in PATH")
	require.ErrorContains(t, err, "--keysteward")
}

func TestRunFailsCleanlyWhenNodesFail(t *testing.T) { //nolint:paralleltest // see freePorts
	dir := t.TempDir()
	var out bytes.Buffer
	o := freePortOptions
	o.Dir = dir
	o.Nodes = 1
	o.Keysteward = "false"
	err := Run(t.Context(), o, &out, nil)
	require.ErrorIs(t, err, ErrNode)
	require.ErrorContains(t, err, "n1: exit code 1")
	require.Regexp(t, `1 node … +failed`, out.String())
	require.NoFileExists(t, filepath.Join(dir, ClusterFileName))
	f, err := openFolder(dir)
	require.NoError(t, err, "the lock was released")
	require.NoError(t, f.close())
}
