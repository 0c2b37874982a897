package cli

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// heard cancels a context when a text is written.
type heard struct {
	strings.Builder

	text string
	end  context.CancelFunc
}

// Write implements io.Writer.
func (h *heard) Write(p []byte) (int, error) {
	n, err := h.Builder.Write(p)
	if strings.Contains(h.String(), h.text) {
		h.end()
	}
	return n, err
}

// runUntilStderr runs a command until it reports a text on stderr, and returns what it reported.
func runUntilStderr(t *testing.T, text string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	errs := &heard{text: text, end: cancel}
	a := &kit.App{
		Version:   "v1",
		Now:       time.Now,
		Command:   func() string { return kit.CommandName },
		Terminal:  func(io.Writer) bool { return false },
		LookupEnv: func(string) (string, bool) { return "", false },
		Dial:      porttest.Dialer(t),
	}
	root := newRootCommand(a)
	root.SetArgs(args)
	root.SetOut(io.Discard)
	root.SetErr(errs)
	require.NotZero(t, Run(ctx, root))
	require.ErrorIs(t, ctx.Err(), context.Canceled, "not reported while the command was trying: %s", errs)
	return errs.String()
}

func TestCommandsReportThatNoServerAnswers(t *testing.T) {
	t.Parallel()
	file, _ := backupFile(t)
	path := writeFile(t, string(file))
	server := closedPort(t)
	token := writeFile(t, clienttest.Token)
	for name, args := range map[string][]string{
		"keys list": {"keys", "list"},
		"allocate": {
			"allocate", "--pod", "a", "--keys", "1", "--layout", "teku", "--out", filepath.Join(t.TempDir(), "keys"),
		},
		"backup":       {"backup", "--output", filepath.Join(t.TempDir(), "x")},
		"backup -":     {"backup", "--output", "-"},
		"restore":      {"restore", path, "--yes"},
		"audit verify": {"audit", "verify"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			porttest.InVirtualTime(t, func(t *testing.T) {
				args := append(args, "--server", server, "--token-file", token)
				got := runUntilStderr(t, "trying again", args...)
				require.Contains(t, got, "no server could answer: "+server+": connection refused; trying again")

				quick := shell{}.run(t, append(args, "--timeout", "300ms")...)
				require.Equal(t, ExitUnknown, quick.code, quick.err)
				require.Equal(t, 1, strings.Count(quick.err, "; trying again until --timeout 300ms ends\n"), quick.err)
				require.Contains(t, quick.err, " in time: "+server+": connection refused\n", "without a second timeout")
				require.Contains(t, quick.err, "keysteward: check that the servers are running and that --server ")
				quick = shell{}.run(t, append(args, "--timeout", "300ms", "--quiet")...)
				require.Equal(t, ExitUnknown, quick.code, quick.err)
				require.NotContains(t, quick.err, "trying again")
			})
		})
	}
}

func TestCommandsReportASilentServer(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
			<-r.Context().Done()
			return true
		}
		got := runUntilStderr(t, "trying again", "keys", "list", "--server", cluster.URLs()[0],
			"--token-file", cluster.TokenFile())
		require.Contains(t, got,
			"still waiting: "+cluster.URLs()[0]+": no answer yet; ", "before the request times out")
	})
}

func TestCommandsReportThatThereIsNoLeader(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		cluster.Lead(-1)
		got := runUntilStderr(t, "trying again", "keys", "list",
			"--server", strings.Join(cluster.URLs(), ","), "--token-file", cluster.TokenFile())
		require.Contains(t, got, "no leader: "+cluster.URLs()[0]+": ")
		require.Contains(t, got, cluster.URLs()[1])

		quick := at(cluster).run(t, "keys", "list", "--timeout", "3s", "--quiet", "--server",
			cluster.URLs()[0]+","+closedPort(t))
		require.Equal(t, ExitUnknown, quick.code)
		require.Regexp(t, `^keysteward: keys: no leader in time: `+cluster.URLs()[0]+
			`: [^\n]+\nkeysteward: see keysteward cluster status for unreachable members\n$`, quick.err)
	})
}
