package cli

import (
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
		[]string{"backup --out", "deposit-data --out", "deposits export --out", "kubeconfig get --out", "tokens create --out"}, accepted)

	sh := at(clienttest.Start(t, 1))
	sh.rejects(t, "init --mnemonic-out -", ExitUsage, "give a path")
	require.Contains(t, sh.prints(t, "tokens create ci --role viewer --out -"), "kst_")
}

func TestLostOutputIsAnError(t *testing.T) {
	t.Parallel()
	sh := at(clienttest.Start(t, 1))
	full := sh
	full.stdout = &display{failure: syscall.ENOSPC}
	for _, line := range []string{"version", "status", "tokens create lost --role viewer", "tokens create lost --role viewer -o json"} {
		full.rejects(t, line, ExitFailure, "no space left")
	}
	require.NotContains(t, sh.prints(t, "tokens list"), "lost")
}
