package stakes

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func retiredAndAdopted(pubkey, reason string) wire.Key {
	return wire.Key{
		Pubkey: pubkey, State: wire.KeyStateRetired, RetiredReason: reason,
		Adopted: wire.Stake{AmountGwei: 32e9}, ValidatorIndex: new(int64(7)),
	}
}

func TestExportedValidatorStaysWhenItsPoolExits(t *testing.T) {
	t.Parallel()
	require.True(t, staysWhenPoolExits(retiredAndAdopted("0xaa", "exported")))
}

func TestExitWarningNamesOnlyRetiredKeys(t *testing.T) {
	t.Parallel()
	var warnings strings.Builder
	run := &exitRun{exitFlags: &exitFlags{out: "exits", passwordFile: "pw"}, cmd: &cobra.Command{}}
	run.cmd.SetErr(&warnings)
	run.warnOfRetired([]wire.Key{
		retiredAndAdopted("0xaa", "operator"),
		retiredAndAdopted("0xbb", "exported"),
		{Pubkey: "0xcc", State: wire.KeyStateFree},
	})
	require.Contains(t, warnings.String(), "keys exit 0xaa --out FOLDER --password-file FILE\n")
	require.NotRegexp(t, "0xbb|0xcc", warnings.String())
}
