package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestJSONIsAloneOnStandardOutput(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	key := cluster.Key(0).PublicKey().String()
	got := sh.run(t, allocateArgs(t.TempDir(), "a", "1", "teku", "--pod-uid", "uid", "-o", "json")...)
	var allocated map[string]any
	require.NoError(t, json.Unmarshal([]byte(got.out), &allocated), got.err)
	require.Subset(t, allocated, map[string]any{"pod": "a", "keys": []any{key}, "keystoresWritten": 1.0})
	require.NotContains(t, allocated, "secrets")
	require.Contains(t, got.err, "holds 1 key")

	require.JSONEq(t, `{"namespace":"default","pod":"a","podUid":"uid","outcome":"free","keys":["`+key+`"]}`,
		sh.prints(t, "release --pod a --quiet -o json"))
	require.Empty(t, sh.run(t, "release", "--pod", "a", "-o", "json").out, "after a failure")
	require.Contains(t, sh.prints(t, "version -o yaml"), "version: v1.2.3\n")
	require.Equal(t, sh.prints(t, "version"), sh.export("OUTPUT=monday.backup").prints(t, "version"))
}

func TestDocumentsStayOffStandardError(t *testing.T) {
	t.Parallel()
	sh := withEveryKind(t)
	for line, secret := range map[string]string{
		"kubeconfig get shop/web":      "client-key-data",
		"credential --ref shop/web/eu": "PRIVATE KEY",
	} {
		got := sh.run(t, strings.Fields(line+" -o json")...)
		require.Contains(t, got.out, secret)
		require.NotContains(t, got.err, secret)
	}
}

func TestDashIsStandardOutputOrRefused(t *testing.T) {
	t.Parallel()
	writes := regexp.MustCompile(`^(write|new) .*(file|folder)|^output (file|folder)|^file (to|that keeps) `)
	var accepted []string
	for commands := New("test").Commands(); len(commands) > 0; {
		cmd := commands[0]
		commands = append(commands[1:], cmd.Commands()...)
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			namesOutput := strings.HasSuffix("-"+f.Name, "-out") || writes.MatchString(f.Usage)
			if f.Hidden || f.Value.Type() != "string" || !namesOutput {
				return
			}
			require.NoError(t, f.Value.Set("-"))
			if kit.ResolveDashes(cmd) == nil {
				accepted = append(accepted, strings.TrimPrefix(cmd.CommandPath(), "keysteward ")+" --"+f.Name)
			}
			require.NoError(t, f.Value.Set(""))
		})
	}
	assert.ElementsMatch(t,
		[]string{
			"backup --out", "deposit-data --out", "deposits export --out", "kubeconfig get --out",
			"tokens create --out",
		},
		accepted)

	sh := at(clienttest.Start(t, 1))
	sh.rejects(t, "init --mnemonic-out -", ExitUsage, "give a path")
	require.Contains(t, sh.prints(t, "tokens create ci --role viewer --out -"), "kst_")
}

func TestLostOutputIsAnError(t *testing.T) {
	t.Parallel()
	sh := at(clienttest.Start(t, 1))
	full := sh
	full.stdout = &display{failure: syscall.ENOSPC}
	for _, line := range []string{
		"version", "status", "tokens create lost --role viewer", "tokens create lost --role viewer -o json",
	} {
		full.rejects(t, line, ExitFailure, "no space left")
	}
	require.NotContains(t, sh.prints(t, "tokens list"), "lost")
}
