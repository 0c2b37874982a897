package server

import (
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func minimalBeaconNode(t *testing.T) *beacontest.Node {
	t.Helper()
	node := beacontest.Start(t, validator.Network{
		ChainID: 32382, DepositContract: common.HexToAddress("0x00000000219ab540356cBB839Cbe05303d7705Fa"),
		ForkVersion: [4]byte{0x10, 0, 0, 0x38}, GenesisValidatorsRoot: [32]byte{0x5a},
	})
	node.Set(func(n *beacontest.Node) {
		n.GenesisTime = 1798000000
		n.SlotsPerEpoch = 6
		n.Spec = map[string]any{"SLOT_DURATION_MS": "4000", "MAX_COMMITTEES_PER_SLOT": "4", "BLOB_SCHEDULE": []any{}}
	})
	return node
}

func TestCustomNetworkComesFromTheBeaconNode(t *testing.T) {
	t.Parallel()
	node := minimalBeaconNode(t)
	dir := t.TempDir()
	learn := func(more ...string) (*depositOptions, error) {
		o := &options{}
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		o.bind(f)
		require.NoError(t, f.Parse(append([]string{"--data-dir", dir, "--network", "custom", "--beacon-api", node.URL}, more...)))
		return &o.deposits, o.learnNetwork(t.Context())
	}
	requireLearned := func(d *depositOptions, err error) {
		require.NoError(t, err)
		network, err := d.networkOf()
		require.NoError(t, err)
		require.EqualValues(t, 32382, network.ChainID)
		require.Equal(t, [4]byte{0x10, 0, 0, 0x38}, network.ForkVersion)
		chain, err := d.beaconChain()
		require.NoError(t, err)
		require.Equal(t, []int64{1798000000, 4, 6}, []int64{chain.GenesisTime.Unix(), chain.SecondsPerSlot, chain.SlotsPerEpoch})
		require.True(t, d.isMinimal())
		require.NoError(t, d.storeNetwork(dir))
	}
	requireLearned(learn())
	requireLearned(learn("--deposit-contract", "0x00000000219ab540356cbb839cbe05303d7705fa", "--fork-version", "10000038"))

	_, err := learn("--slots-per-epoch", "32")
	require.ErrorContains(t, err, `--slots-per-epoch is 32, but the beacon node answers "6"`)

	node.Close()
	requireLearned(learn())
	_, err = learn("--data-dir", t.TempDir())
	require.ErrorContains(t, err, "cannot read the parameters of the custom network from a beacon node")
	require.ErrorContains(t, err, "connection refused")
	require.NotContains(t, err.Error(), "--chain-id")

	identity := []string{
		"--data-dir", t.TempDir(), "--chain-id", "32382", "--fork-version", "0x10000038",
		"--deposit-contract", "0x00000000219ab540356cbb839cbe05303d7705fa",
	}
	_, err = learn(identity...)
	require.NoError(t, err)
	_, err = learn(append(identity, "--signer-addr", "127.0.0.1:0")...)
	require.ErrorContains(t, err, "connection refused", "the signer needs the genesis too")
}
