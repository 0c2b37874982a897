package server

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// fullPipe returns a pipe whose next write blocks until the test ends.
func fullPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Close(); _ = w.Close() })
	go func() { _, _ = w.Write(make([]byte, 4<<20)) }()
	_, err = r.Read(make([]byte, 1))
	require.NoError(t, err)
	return w
}

// startCommand runs a command until the context ends. The channel receives its exit code.
//
//nolint:contextcheck // commands get ctx from Run
func startCommand(ctx context.Context, args ...string) <-chan int {
	root := cli.New("test")
	AddCommands(root, "test")
	root.SetArgs(args)
	code := make(chan int, 1)
	go func() { code <- cli.Run(ctx, root) }()
	return code
}

//nolint:paralleltest // replaces os.Stderr
func TestServicesWorkWhileTheirLogIsUnread(t *testing.T) {
	stderr := os.Stderr
	os.Stderr = fullPipe(t)
	t.Cleanup(func() { os.Stderr = stderr })
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	api := porttest.Reserve(t).String()
	raft := porttest.Reserve(t).String()
	signer := porttest.Reserve(t).String()
	proxy := porttest.Reserve(t).String()
	flags, _ := flagsOf(t, "--api-addr", api, "--raft-addr", raft, "--signer-addr", signer,
		"--network", "hoodi", "--drain", "0s")
	for i, flag := range flags {
		if flag == "--peers" {
			flags[i+1] = "n1=" + raft
		}
	}
	exits := map[<-chan int]int{
		startCommand(ctx, flags...): cli.ExitOK,
		startCommand(ctx, "signer-proxy", "--signer", "http://"+signer, "--listen", proxy,
			"--pod-uid", "u", "--token-file", texttest.File(t, "t")): cli.ExitOK,
		startCommand(ctx, "server"): cli.ExitUsage,
	}

	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for url, want := range map[string]string{
		"http://" + api + "/readyz":        "standard error is",
		"http://" + proxy + "/healthcheck": "UP",
	} {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			answer, err := client.Do(request)
			if err != nil {
				return false
			}
			defer answer.Body.Close()
			text, _ := io.ReadAll(answer.Body)
			return answer.StatusCode == http.StatusOK && strings.Contains(string(text), want)
		}, time.Minute, 20*time.Millisecond, url)
	}
	stop()
	for exited, want := range exits {
		select {
		case code := <-exited:
			require.Equal(t, want, code)
		case <-time.After(time.Minute):
			t.Fatal("a command does not exit")
		}
	}
}
