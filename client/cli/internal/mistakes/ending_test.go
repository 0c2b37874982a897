//go:build cgo && unix

package mistakes

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sidecars"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// patience only bounds the test. No recorded ending depends on it.
const patience = 2 * time.Minute

// retrySign shows that a command keeps trying: it reports a failure, and then begins further
// requests.
type retrySign struct {
	report   *regexp.Regexp
	requests int64
}

var (
	// One request would be too few, because a reset can overtake the answer that ends a command.
	commandRetries = retrySign{regexp.MustCompile(`no server could answer.*; trying again`), 4}
	// The sidecars pause for seconds.
	holdRetries  = retrySign{regexp.MustCompile(`msg="try again"`), 2}
	proxyRetries = retrySign{regexp.MustCompile(`msg="step failed" step="share request"`), 2}
)

// problemType finds the type of Keysteward's refusal in an error message.
var problemType = regexp.MustCompile(`(?m)^keysteward: .*\(\d{3} ([a-z-]+)[,)]`)

// newRoot returns a program that can run the command. For hold, the program has no other command,
// and sees an empty folder in place of /proc.
func newRoot(t *testing.T, c command) *cobra.Command {
	t.Helper()
	root := cli.New("test")
	if !strings.HasPrefix(c.line, "hold ") {
		return root
	}
	proc := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(proc, "self", "ns"), 0o700))
	require.NoError(t, os.Symlink("pid:[1]", filepath.Join(proc, "self", "ns", "pid")))
	root.ResetCommands()
	root.AddCommand(sidecars.HoldCommand(&kit.App{LookupEnv: os.LookupEnv, Proc: proc}))
	return root
}

// start runs a command. The returned function waits until its ending is known, and describes it.
func start(t *testing.T, c command, m mistake) (await func() string) {
	t.Helper()
	var output logtest.Log
	root := newRoot(t, c)
	root.SetArgs(c.args(m.settings, t.TempDir()))
	root.SetIn(strings.NewReader(""))
	root.SetOut(io.Discard)
	root.SetErr(&output)

	ctx, stop := context.WithTimeout(t.Context(), patience)
	var attempts atomic.Int64
	var keepsTrying atomic.Bool
	// The command inherits this trace, and so reports each of its requests.
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) {
		if m.name == noMistake || !c.retries.report.MatchString(output.String()) {
			return
		}
		if attempts.Add(1) == c.retries.requests {
			keepsTrying.Store(true)
			stop()
		}
	}})
	exited := make(chan int, 1)
	go func() { exited <- cli.Run(ctx, root) }()

	return func() string {
		defer stop()
		code, works := awaitExit(exited, stop, func() bool {
			if m.name == noMistake {
				askProxyForKeys(ctx, output.String())
			}
			return c.works != "" && output.Has(c.works)
		})
		t.Logf("%s, %s:\n%s", m.name, c.name, output.String())
		switch {
		case keepsTrying.Load():
			return "keeps trying"
		case works:
			return "is accepted, and goes on"
		case ctx.Err() != nil:
			return "hangs"
		}
		ending := fmt.Sprintf("exit %d", code)
		if found := problemType.FindStringSubmatch(output.String()); found != nil {
			ending += ", " + found[1]
		}
		return ending
	}
}

// awaitExit returns a command's exit code. It stops a command that goes on, as soon as that works.
func awaitExit(exited <-chan int, stop func(), isWorking func() bool) (code int, works bool) {
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for !isWorking() {
		select {
		case code := <-exited:
			return code, false
		case <-poll.C:
		}
	}
	stop()
	return <-exited, true
}

var proxyAddress = regexp.MustCompile(`"signer proxy started" listen=(\S+)`)

// askProxyForKeys acts as the validator client, without which a proxy gets no share. It does
// nothing unless the output is that of a proxy.
func askProxyForKeys(ctx context.Context, output string) {
	found := proxyAddress.FindStringSubmatch(output)
	if found == nil {
		return
	}
	url := "http://" + found[1] + "/api/v1/eth2/publicKeys"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if answer, err := transport.RoundTrip(request); err == nil {
		_ = answer.Body.Close()
	}
}
