package server

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
)

func TestOnlyMainnetHasDailyLimitsByDefault(t *testing.T) {
	t.Parallel()
	const (
		genesis = " --genesis-time=1 --genesis-validators-root=0x"
		root    = "4b363db94e286120d76eb905340fdd4e54bfe9f06bf33ff6cf5ad27f511bfe95"
		custom  = "--network=custom --chain-id=7 --fork-version=0x00000007 " +
			"--deposit-contract=0x00000000219ab540356cBB839Cbe05303d7705Fa"
	)
	byDefault := fsm.DailyExitLimit{Most: 10, ExemptsAdmins: true}
	for flags, want := range map[string]struct {
		deposits int
		exits    fsm.DailyExitLimit
	}{
		"--network=mainnet":                           {10, byDefault},
		"--network=mainnet --max-deposits-per-day=0":  {0, byDefault},
		"--network=mainnet --max-deposits-per-day=50": {50, byDefault},
		"--network=mainnet --max-exits-per-day=0":     {deposits: 10},
		"--network=mainnet --max-exits-per-day=10":    {10, fsm.DailyExitLimit{Most: 10}},
		"--network=hoodi":                             {},
		"--network=hoodi --max-exits-per-day=3":       {0, fsm.DailyExitLimit{Most: 3}},
		custom:                                        {},
		custom + genesis + strings.Repeat("1", 64):    {},
		custom + genesis + root:                       {10, byDefault},
	} {
		var o options
		all := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.bind(all)
		require.NoError(t, all.Parse(strings.Fields(flags+" --execution-rpc=http://127.0.0.1:1 --deposits=off")))
		cfg, err := o.deposits.config(false)
		require.NoError(t, err, flags)
		require.Equal(t, want.deposits, cfg.MaxPerDay, flags)
		require.Equal(t, want.exits, o.exitLimit(), flags)
	}
}
