package server

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func customNetworkWith(t *testing.T, args ...string) *options {
	t.Helper()
	o := &options{}
	flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	o.bind(flags)
	require.NoError(t, flags.Parse(append(args, "--network=custom")))
	return o
}

func TestCustomNetworkWithoutParametersHasNoIdentity(t *testing.T) {
	t.Parallel()
	given, learned := customNetworkWith(t).deposits.splitNetworkIdentity()
	require.Nil(t, given)
	require.Zero(t, learned.GetChainId())
}

func TestUnknownGenesisGivesNoRootToCompare(t *testing.T) {
	t.Parallel()
	o := customNetworkWith(t, "--beacon-api=http://127.0.0.1:1", "--chain-id=32382",
		"--fork-version=0x10000038",
		"--deposit-contract=0x00000000219ab540356cbb839cbe05303d7705fa")
	config, err := o.beaconConfig()
	require.NoError(t, err)
	require.Zero(t, config.Network.GenesisValidatorsRoot)
}

func TestInvalidFlagsGiveNoRootToCompare(t *testing.T) {
	t.Parallel()
	for genesisTime, isValid := range map[string]bool{"1": true, "0": false} {
		o := customNetworkWith(t, "--beacon-api=http://127.0.0.1:1", "--chain-id=32382",
			"--fork-version=0x10000038",
			"--deposit-contract=0x00000000219ab540356cbb839cbe05303d7705fa",
			"--genesis-validators-root=0x"+strings.Repeat("ab", 32), "--genesis-time="+genesisTime)
		config, err := o.beaconConfig()
		require.NoError(t, err)
		hasRoot := config.Network.GenesisValidatorsRoot != [32]byte{}
		require.Equal(t, isValid, hasRoot, "--genesis-time=%s", genesisTime)
	}
}
