package server

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
)

func TestGenesisValidatorsAreLookedUpExceptOnMainnet(t *testing.T) {
	t.Parallel()
	const node = "http://127.0.0.1:1"
	for _, c := range []struct {
		flags           []string
		beacon          urlList
		looksUp, unseen bool
	}{
		{flags: []string{"--network=hoodi"}, beacon: node, looksUp: true},
		{flags: []string{"--network=hoodi", "--index-all-deposits"}, beacon: node, looksUp: true},
		{flags: []string{"--network=mainnet"}, beacon: node},
		{flags: []string{"--network=mainnet"}},
		{flags: []string{"--network=hoodi"}, unseen: true},
		{unseen: true},
	} {
		o := &options{beaconAPI: c.beacon}
		flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.deposits.bind(flags)
		require.NoError(t, flags.Parse(c.flags))
		var d deposits.Config
		require.NoError(t, o.addBeaconToDeposits(&d))
		require.Equal(t, c.looksUp, d.HeadValidators != nil, c)
		var api validators.Config
		require.NoError(t, o.addBeacon(&api))
		require.Equal(t, c.unseen, api.GenesisUnseen, c)
	}
}
