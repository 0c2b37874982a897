package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

var update = flag.Bool("update", false, "update golden files")

func TestMain(m *testing.M) {
	runAsPlugin()
	clienttest.ClearEnvironment()
	// Every command line builds all commands. With Go's default, collecting them takes a quarter of
	// the time.
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(1 << 30)
	goleak.VerifyTestMain(m)
}

// shell runs commands with an environment and a terminal of its own.
type shell struct {
	env      map[string]string
	terminal bool
	columns  int      // of standard output; 0 is a pipe
	stdout   *display // to read while the command runs
	stderr   *os.File // replaces the error output
	command  string   // how kubectl calls it
	stdin    io.Reader
	ctx      context.Context
	proc     string // none by default, because hold would kill all processes in it
}

// display is a pipe, or a terminal of 24 lines.
type display struct {
	columns int
	failure error // of every write
	mu      sync.Mutex
	text    strings.Builder
}

func (d *display) Size() (int, int) { return d.columns, kit.UsualHeight }

func (d *display) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failure != nil {
		return 0, d.failure
	}
	return d.text.Write(p)
}

func (d *display) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.text.String()
}

// prints returns the output of a command that must succeed.
func (s shell) prints(t *testing.T, line string) string {
	t.Helper()
	got := s.run(t, strings.Fields(line)...)
	require.Zero(t, got.code, "%s: %s%s", line, got.out, got.err)
	return got.out
}

// rejects requires that a command fails with this exit code and text.
func (s shell) rejects(t *testing.T, line string, code int, wantText string) {
	t.Helper()
	got := s.run(t, strings.Fields(line)...)
	require.Equal(t, code, got.code, "%s: %s", line, got.err)
	require.Contains(t, got.err, wantText, line)
}

// export returns a shell with more variables, given as NAME=VALUE without KEYSTEWARD_.
func (s shell) export(variables ...string) shell {
	s.env = maps.Clone(s.env)
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		s.env[EnvName(name)] = value
	}
	return s
}

// said is the result of a command.
type said struct {
	code     int
	out, err string
}

func (s shell) run(t testing.TB, args ...string) said {
	t.Helper()
	a := &kit.App{
		Version:           "v1.2.3",
		Random:            rand.Reader,
		Now:               time.Now,
		Command:           func() string { return cmp.Or(s.command, kit.CommandName) },
		Terminal:          func(io.Writer) bool { return s.terminal },
		LookupEnv:         func(name string) (string, bool) { value, found := s.env[name]; return value, found },
		Proc:              cmp.Or(s.proc, filepath.Join("testdata", "no-processes")),
		CompletionTimeout: time.Minute,
		Dial:              porttest.Dialer(t),
	}
	root := newRootCommand(a)
	var errs bytes.Buffer
	out := cmp.Or(s.stdout, &display{})
	out.columns = s.columns
	root.SetArgs(append([]string{}, args...))
	root.SetOut(out)
	root.SetErr(&errs)
	if s.stderr != nil {
		root.SetErr(s.stderr)
	}
	root.SetIn(strings.NewReader(""))
	if s.stdin != nil {
		root.SetIn(s.stdin)
	}
	ctx := s.ctx
	if ctx == nil {
		ctx = t.Context()
	}
	code := Run(ctx, root)
	if cmd, _, _ := root.Find(args); code == ExitOK && kit.LacksResult(cmd) {
		t.Errorf("%v has succeeded without a result for --output", args)
	}
	return said{code, out.String(), errs.String()}
}

// at returns a shell with the cluster in its environment.
func at(cluster *clienttest.Cluster) shell {
	return shell{env: map[string]string{
		"KEYSTEWARD_SERVER":     strings.Join(cluster.URLs(), ","),
		"KEYSTEWARD_TOKEN_FILE": cluster.TokenFile(),
	}}
}

// closedPort returns the URL of a port that refuses connections.
func closedPort(t *testing.T) string {
	t.Helper()
	return "http://" + porttest.Reserve(t).String()
}

// golden compares a text with a file under testdata.
func golden(t *testing.T, name, text string) {
	t.Helper()
	name = filepath.Join("testdata", name)
	if *update {
		require.NoError(t, os.MkdirAll("testdata", 0o700))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	want, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, string(want), text)
}

func writeFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}
