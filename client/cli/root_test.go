package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestUsageErrors(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	server := cluster.URLs()[0]
	// 0.0.0.0 is not a loopback address, but would lead to the same server.
	urls := strings.NewReplacer("SERVER", server, "BEYOND", strings.Replace(server, "127.0.0.1", "0.0.0.0", 1))
	tests := []struct{ args, wantText string }{
		{"frobnicate", `unknown command "frobnicate"`},
		{"alocate", "did you mean allocate?"},
		{"alocate --pod a --keys 1", `unknown command "alocate" for "keysteward": did you mean allocate?`},
		{"keys lst --state free", `unknown command "lst" for "keysteward keys": did you mean list?`},
		{"backup verfy file", `unknown command "verfy" for "keysteward backup": did you mean verify?`},
		{"restore staus --output json", `unknown command "staus" for "keysteward restore": did you mean status?`},
		{"restore file --output xml", "choose one of table, json"},
		{"status --server 127.0.0.1:8200", "write https://127.0.0.1:8200, " +
			"or http://127.0.0.1:8200 for a server without TLS"},
		{"status --server node-1:8200", "node-1:8200 has no scheme: write https://node-1:8200\n"},
		{"keys list --sever x", "unknown flag: --sever: did you mean --server?"},
		{"keys list --timeout 30", `--timeout "30": expected a duration, such as 30s or 10m`},
		{"keys list --quiet=perhaps", `--quiet "perhaps": expected true or false`},
		{"allocate --keys many", `--keys "many": expected a whole number`},
		{"allocate --keys many", "keysteward: see keysteward allocate --help"},
		{"keys", "needs a subcommand: check, clear-lost, confirm-stopped, " +
			"erase, exit, export, generate, history, import, list, move, register, retire, show, unretire"},
		{"keys frob", `unknown command "frob" for "keysteward keys"`},
		{"keys list --state lost --server SERVER", "choose one of generated"},
		{"keys list --frob", "unknown flag: --frob"},
		{"keys list more --server SERVER", `keys list takes no arguments, got "more"`},
		{"keys list", "KEYSTEWARD_SERVER"},
		{"keys list --server BEYOND", "plain http"},
		{"keys list --server SERVER --timeout -1s", "negative"},
		{"keys list --server SERVER --output xml", "choose one of table, json, yaml"},
		{"keys show 0x12 --server SERVER", "public key"},
		{"keys show --server SERVER", "keys show needs a public key, got none"},
		{"keys show 0x8123 0x9123 --server SERVER", "keys show takes one public key, got 2"},
		{"allocate a b", `allocate takes no arguments, got "a", "b"`},
		{"completion bogus", `unknown command "bogus" for "keysteward completion"`},
		{"completion bash more", `completion bash takes no arguments, got "more"`},
		{"help bogus", `unknown command "bogus" for "keysteward"`},
		{"help keys bogus", `unknown command "bogus" for "keysteward keys"`},
		{"help release bogus", `unknown command "bogus" for "keysteward release"`},
		{"deposits list --state free --server SERVER", "choose one of planned"},
		{"deposits show x --server SERVER", "public key"},
		{"assignments --consistency perfect --server SERVER", "choose one of stale"},
		{"release --server SERVER", "--pod is required (or the environment variable KEYSTEWARD_POD)"},
		{"release --pod a --fence -2 --server SERVER", "negative"},
		{"release --pod ../a --server SERVER", `namespace ".."`},
		{
			"release --pod a --confirm-stopped --server SERVER",
			"--confirm-stopped needs --pod-uid (or the environment variable KEYSTEWARD_POD_UID)",
		},
		{"release --pod a --confirm-stopped --server SERVER", "`keysteward assignments` shows it"},
		{"release --pod a --pod-uid a/b --server SERVER", "pod UID"},
		{"version 1", `version takes no arguments, got "1"`},
	}
	for _, test := range tests {
		t.Run(test.args, func(t *testing.T) {
			t.Parallel()
			got := shell{}.run(t, strings.Fields(urls.Replace(test.args))...)
			require.Equal(t, ExitUsage, got.code, got.err)
			require.Empty(t, cluster.Requests(), "nothing was sent")
			require.Empty(t, got.out)
			require.Contains(t, got.err, test.wantText)
			require.NotContains(t, got.err, "Usage:", "no usage dump")
			for line := range strings.Lines(got.err) {
				require.True(t, strings.HasPrefix(line, "keysteward: "), line)
			}
		})
	}
}

func TestWrongArgumentsOfAddedCommands(t *testing.T) {
	t.Parallel()
	for args, wantText := range map[string]string{
		"server sel-id":    `unknown command "sel-id" for "keysteward server": did you mean seal-id?`,
		"server seal-id x": `unknown command "x" for "keysteward server seal-id"`,
	} {
		run := func(*cobra.Command, []string) error { return nil }
		server := &cobra.Command{Use: "server", Args: cobra.NoArgs, RunE: run}
		server.AddCommand(&cobra.Command{Use: "seal-id", Args: cobra.NoArgs, RunE: run})
		root := New("test")
		root.AddCommand(server)
		var errs bytes.Buffer
		root.SetErr(&errs)
		root.SetArgs(strings.Fields(args))
		require.Equal(t, ExitUsage, Run(t.Context(), root))
		require.Contains(t, errs.String(), wantText)
	}
}

func TestHelpAndVersion(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		nil,
		{"--help"},
		{"allocate", "--help"},
		{"completion"},
		{"completion", "bash"},
		{"help"},
		{"help", "keys", "list"},
	} {
		got := shell{}.run(t, args...)
		require.Zero(t, got.code)
		require.NotEmpty(t, got.out)
		require.Empty(t, got.err)
	}
	require.Contains(t, shell{}.run(t, "--help").out, "5 not enough free keys")
	require.Contains(t, shell{}.run(t, "help", "keys", "list").out, "keysteward keys list")
	for line := range strings.Lines(shell{}.run(t, "release", "--help").out) {
		require.LessOrEqual(t, strings.Count(line, "(default"), 1, line)
	}
	require.Contains(t, shell{}.run(t, "version").out, "keysteward v1.2.3 go")
	var out bytes.Buffer
	require.Zero(t, Execute(t.Context(), []string{"version"}, strings.NewReader(""), &out, io.Discard))
	require.Contains(t, out.String(), "keysteward unknown")
}

func TestShellCompletion(t *testing.T) {
	t.Parallel()
	tests := map[string]string{
		"allocate --layout ":  "lighthouse\nlodestar\nnimbus\nteku\nprysm\n",
		"allocate --kdf ":     "pbkdf2\nscrypt\nfast\n",
		"keys list --state ":  "generated\noffered\ndepositing\nfree\nheld\nshared\nresting\nretired\n",
		"keys list --output ": "table\njson\nyaml\n",
		"deposits list -o ":   "table\njson\nyaml\n",
	}
	for args, want := range tests {
		got := shell{}.run(t, append([]string{"__complete"}, strings.Split(args, " ")...)...)
		require.Contains(t, got.out, want, args)
	}
	require.Contains(t, shell{}.run(t, "__complete", "deposit-data", "--network", "").out,
		"mainnet\nsepolia\nholesky\nhoodi\n")
}

func TestFlagsComeFromEnvironmentVariables(t *testing.T) {
	t.Parallel()
	type values struct {
		name  string
		count int
		list  []string
		yes   bool
	}
	tests := []struct {
		name     string
		args     []string
		env      map[string]string
		want     values
		wantText string
	}{
		{name: "defaults", want: values{name: "default", count: 1}},
		{
			name: "variables",
			env: map[string]string{
				"KEYSTEWARD_A_NAME": "env",
				"KEYSTEWARD_COUNT":  "7",
				"KEYSTEWARD_LIST":   "a,b",
				"KEYSTEWARD_YES":    "true",
			},
			want: values{"env", 7, []string{"a", "b"}, true},
		},
		{
			name: "flags go first", args: []string{"--a-name", "flag", "--list", "c", "--yes=false"},
			env:  map[string]string{"KEYSTEWARD_A_NAME": "env", "KEYSTEWARD_LIST": "a,b", "KEYSTEWARD_YES": "true"},
			want: values{"flag", 1, []string{"c"}, false},
		},
		{
			name: "empty is unset",
			env:  map[string]string{"KEYSTEWARD_COUNT": "", "KEYSTEWARD_A_NAME": ""},
			want: values{name: "default", count: 1},
		},
		{
			name: "malformed", env: map[string]string{"KEYSTEWARD_COUNT": "many"},
			wantText: `environment variable KEYSTEWARD_COUNT "many": expected a whole number`,
		},
		{
			name: "help is no variable",
			env:  map[string]string{"KEYSTEWARD_HELP": "true"},
			want: values{name: "default", count: 1},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var got values
			a := &kit.App{LookupEnv: func(name string) (string, bool) {
				value, found := test.env[name]
				return value, found
			}}
			root := newRootCommand(a)
			cmd := &cobra.Command{Use: "server", RunE: func(*cobra.Command, []string) error { return nil }}
			cmd.Flags().StringVar(&got.name, "a-name", "default", "")
			cmd.Flags().IntVar(&got.count, "count", 1, "")
			cmd.Flags().StringSliceVar(&got.list, "list", nil, "")
			cmd.Flags().BoolVar(&got.yes, "yes", false, "")
			root.AddCommand(cmd)
			var errs bytes.Buffer
			root.SetErr(&errs)
			root.SetArgs(append([]string{"server"}, test.args...))
			code := Run(t.Context(), root)
			if test.wantText != "" {
				require.Equal(t, ExitUsage, code)
				require.Contains(t, errs.String(), test.wantText)
				return
			}
			require.Zero(t, code, errs.String())
			require.Equal(t, test.want, got)
		})
	}
}

func TestBindEnvReadsTheProcess(t *testing.T) {
	t.Setenv("KEYSTEWARD_OUT_OF_PROCESS", "yes")
	cmd := &cobra.Command{}
	value := cmd.Flags().String("out-of-process", "", "")
	require.NoError(t, kit.BindEnv(cmd, os.LookupEnv))
	require.Equal(t, "yes", *value)
	require.True(t, cmd.Flags().Changed("out-of-process"))
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	tests := map[int][]error{
		ExitOK: {nil},
		ExitFailure: {
			errors.New("x"), &client.Problem{Status: 403}, context.Canceled, client.ErrAnswer,
			client.ErrToken, client.ErrRedirect,
		},
		ExitUsage:     {kit.Usagef("x"), fmt.Errorf("a: %w", client.ErrRequest), client.ErrServer},
		ExitPending:   {&client.PendingError{Cause: context.DeadlineExceeded}},
		ExitPoolShort: {&client.Problem{Status: 409, Type: client.TypePoolShort}},
		ExitUnknown:   {client.ErrUnavailable, fmt.Errorf("a: %w: %w", client.ErrOutcomeUnknown, context.Canceled)},
	}
	for code, failures := range tests {
		for _, err := range failures {
			if err != nil {
				err = fmt.Errorf("wrapped: %w", err)
			}
			require.Equal(t, code, exitCode(err), "%v", err)
		}
	}
}

func TestErrorsAreOneLineWithoutControlCharacters(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = refuse(500, "internal", "first\nsecond\x1b[2J\u202e")
	got := at(cluster).run(t, "keys", "list")
	require.Equal(t, ExitFailure, got.code)
	require.Equal(t, "keysteward: keys: first; second [2J  (500 internal, request request-1)\n", got.err)
}

func TestNoServerRunning(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		sh := shell{env: map[string]string{"KEYSTEWARD_SERVER": closedPort(t)}}
		for _, args := range []string{"keys list", "release --pod a", "assignments", "cluster status"} {
			got := sh.run(t, append(strings.Fields(args), "--timeout", "2s")...)
			require.Equal(t, ExitUnknown, got.code, got.err)
			require.Contains(t, got.err, "no server could answer")
		}
	})
}

func TestTokenErrors(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	sh.env["KEYSTEWARD_TOKEN_FILE"] = writeFile(t, "hunter2")
	got := sh.run(t, "keys", "list", "--verbose")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "401 unauthenticated")
	require.NotContains(t, got.err, "hunter2")

	sh.env["KEYSTEWARD_TOKEN_FILE"] = "/nowhere/token"
	got = sh.run(t, "keys", "list")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "/nowhere/token")
}
