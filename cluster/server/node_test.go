package server

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const patience = 30 * time.Second

// startSingleNode starts a cluster of one node. stop does not wait for its end.
func startSingleNode(t *testing.T, more ...string) (url string, stop func(), done <-chan int) {
	t.Helper()
	api := porttest.Reserve(t).String()
	raft := porttest.Reserve(t).String()
	flags, _ := flagsOf(t, append([]string{"--api-addr", api, "--raft-addr", raft, "--log-level", "error"}, more...)...)
	for i, f := range flags {
		if f == "--peers" {
			flags[i+1] = "n1=" + raft
		}
	}
	root := cli.New("test")
	AddCommands(root, "test")
	root.SetArgs(flags)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		ended <- cli.Run(ctx, root)
	}()
	t.Cleanup(func() {
		cancel()
		<-finished
	})
	return "http://" + api, cancel, ended
}

// getReadiness returns status 0 if the node is unreachable.
func getReadiness(t *testing.T, url string) (status int, lines string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/readyz", nil)
	require.NoError(t, err)
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}

func requireReady(t *testing.T, url string, want int, text string) {
	t.Helper()
	require.Eventually(t, func() bool {
		status, lines := getReadiness(t, url)
		return status == want && strings.Contains(lines, text)
	}, patience, 10*time.Millisecond, "%s: %d %s", url, want, text)
}

func TestNodeReportsNotReadyBeforeItClosesItsPort(t *testing.T) {
	t.Parallel()
	const drain = 4 * time.Second
	url, stop, done := startSingleNode(t, "--drain", drain.String())
	requireReady(t, url, http.StatusOK, "")
	began := time.Now()
	stop()
	requireReady(t, url, http.StatusServiceUnavailable, "shutting down")
	require.Eventually(t, func() bool {
		status, _ := getReadiness(t, url)
		return status == 0
	}, patience, 10*time.Millisecond, "the port closes")
	require.GreaterOrEqual(t, time.Since(began), drain)
	require.Equal(t, cli.ExitOK, <-done)
}

func TestNodeWithoutFreeDiskIsNotReady(t *testing.T) {
	t.Parallel()
	url, _, _ := startSingleNode(t, "--min-free-disk", "1Ei")
	requireReady(t, url, http.StatusServiceUnavailable, "is nearly full")
	requireReady(t, url, http.StatusServiceUnavailable, `"low":true`)
	off, _, _ := startSingleNode(t, "--min-free-disk", "0")
	requireReady(t, off, http.StatusOK, "")
}

func TestShutdownAbandonsWhatHangs(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		own := errors.New("its own error")
		release := make(chan struct{})
		require.ErrorIs(t, callWithTimeout(time.Minute, func() error { <-time.After(time.Second); return own }), own)
		begin := time.Now()
		err := callWithTimeout(time.Minute, func() error { <-release; return nil })
		require.ErrorIs(t, err, errStillRunning)
		require.ErrorContains(t, err, "TestShutdownAbandonsWhatHangs", "the error contains the stacks")
		require.Equal(t, time.Minute, time.Since(begin))
		close(release)
	})
}
