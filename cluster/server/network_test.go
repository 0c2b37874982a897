package server

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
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
		require.NoError(t,
			f.Parse(append([]string{"--data-dir", dir, "--network", "custom", "--beacon-api", node.URL}, more...)))
		return &o.deposits, o.learnNetwork(t.Context())
	}
	requireLearned := func(d *depositOptions, err error) {
		require.NoError(t, err)
		network, err := d.resolveNetwork()
		require.NoError(t, err)
		require.EqualValues(t, 32382, network.ChainID)
		require.Equal(t, [4]byte{0x10, 0, 0, 0x38}, network.ForkVersion)
		chain, err := d.beaconChain()
		require.NoError(t, err)
		require.Equal(t, []int64{1798000000, 4, 6},
			[]int64{chain.GenesisTime.Unix(), chain.SecondsPerSlot, chain.SlotsPerEpoch})
		require.True(t, d.isMinimal())
		require.NoError(t, d.storeNetwork(dir))
	}
	requireLearned(learn())
	requireLearned(learn("--deposit-contract",
		"0x00000000219ab540356cbb839cbe05303d7705fa", "--fork-version", "10000038"))

	_, err := learn("--slots-per-epoch", "32")
	require.ErrorContains(t, err, `--slots-per-epoch is 32, but the beacon node reports "6"`)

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
		require.NoError(t, o.addBeaconToDeposits(&d, nil))
		require.Equal(t, c.looksUp, d.HeadValidators != nil, c)
		var api validators.Config
		require.NoError(t, o.addBeacon(&api, nil))
		require.Equal(t, c.unseen, api.GenesisUnseen, c)
		require.True(t, api.DepositsUnseen, c)
	}
}

func TestNetworksWithoutOpenDepositsWarn(t *testing.T) {
	t.Parallel()
	warnings := func(network string) string {
		var log strings.Builder
		o := &options{deposits: depositOptions{network: network}}
		o.warnOfRiskyFlags(slog.New(slog.NewTextHandler(&log, nil)))
		return log.String()
	}
	require.Contains(t, warnings("holesky"), "shut down")
	require.Contains(t, warnings("sepolia"), "gating token")
	require.NotContains(t, warnings("hoodi"), "network")
}

func TestChainResetStopsTheClusterUntilSetNetwork(t *testing.T) {
	t.Parallel()
	for name, keepsFile := range map[string]bool{"with network.json": true, "without network.json": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := minimalBeaconNode(t)
			s := testServers(t, "n1")[0]
			s.flags = append(s.flags, "--network", "custom", "--beacon-api", node.URL, "--deposits", "off")
			api := "http://" + s.api
			s.start()
			s.await(http.MethodGet, api+"/v1/cluster", "", `"genesisTime":1798000000`)
			s.stop()

			node.Set(func(n *beacontest.Node) { n.GenesisTime = 1798000600 })
			if !keepsFile {
				require.NoError(t,
					os.Remove(filepath.Join(s.flags[slices.Index(s.flags, "--data-dir")+1], networkFile)))
			}
			s.start()
			s.await(http.MethodGet, api+"/v1/attention", "", "The network was reset")
			s.await(http.MethodPut, api+"/v1/cluster/network", `{"chainId":32382}`, `"genesisTime":1798000000`)
			const allocation = `{"namespace":"a","pod":"p","podUid":"1","keys":1}`
			status, text := s.call(s.admin, http.MethodPost, api+"/v1/allocations", allocation)
			require.Equal(t, http.StatusServiceUnavailable, status, text)
			require.Contains(t, text, "a new cluster is needed")
			s.await(http.MethodGet, api+"/readyz", "", `"ready":true`)

			s.await(http.MethodPut, api+"/v1/cluster/network", `{"genesisTime":1798000600}`, `"chainId":32382`)
			if keepsFile {
				s.await(http.MethodGet, api+"/v1/attention", "", "If only the genesis time differs, restart it")
				status, text = s.call(s.admin, http.MethodPost, api+"/v1/allocations", allocation)
				require.Equal(t, http.StatusServiceUnavailable, status, text)
				require.Contains(t, text, "uses chain ID 32382")
			}
			s.await(http.MethodGet, api+"/readyz", "", `"ready":true`)
			s.stop()
			s.start()
			s.await(http.MethodGet, api+"/v1/cluster", "", `"genesisTime":1798000600`)
			s.await(http.MethodGet, api+"/readyz", "", "")
		})
	}
}

func TestOneOddBeaconNodeDoesNotDefineTheNetwork(t *testing.T) {
	t.Parallel()
	odd := minimalBeaconNode(t)
	odd.Set(func(n *beacontest.Node) { n.GenesisTime = 5 })
	p, err := askBeaconNodes(t.Context(), nil, []string{odd.URL, minimalBeaconNode(t).URL, minimalBeaconNode(t).URL})
	require.NoError(t, err)
	require.Equal(t, "1798000000", p.GenesisTime)
}

// parseOptions returns the options of a server with these flags.
func parseOptions(t *testing.T, flags ...string) *options {
	t.Helper()
	o := &options{}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.bind(f)
	require.NoError(t, f.Parse(append(flags, "--data-dir", t.TempDir())))
	return o
}

func TestOnlyGivenParametersDecideReadiness(t *testing.T) {
	t.Parallel()
	o := parseOptions(t, "--network=custom", "--beacon-api", minimalBeaconNode(t).URL, "--genesis-time=1798000000")
	require.NoError(t, o.learnNetwork(t.Context()))
	given, learned := o.deposits.splitNetworkIdentity()
	require.Equal(t, "genesis time 1798000000", fsm.DescribeNetwork(given))
	require.Regexp(t, `^chain ID 32382 and genesis validators root 0x5a0+$`, fsm.DescribeNetwork(learned))

	cfg, err := o.beaconConfig()
	require.NoError(t, err)
	require.Equal(t, [32]byte{0x5a}, cfg.Network.GenesisValidatorsRoot, "a beacon node with another root is foreign")

	given, learned = parseOptions(t, "--network=mainnet").deposits.splitNetworkIdentity()
	require.Contains(t, fsm.DescribeNetwork(given), "chain ID 1 and genesis validators root")
	require.Equal(t, "an unknown network", fsm.DescribeNetwork(learned))
}

func TestStartIndexesNeedOnlyABeaconNodeForGenesis(t *testing.T) {
	t.Parallel()
	config := func(network, index string, hasBeaconNode bool) (deposits.Config, error) {
		return parseOptions(t, "--network", network, "--seed-start-indexes", index).deposits.config(hasBeaconNode)
	}
	cfg, err := config("custom", "4711", true)
	require.NoError(t, err)
	require.Equal(t, []uint64{4711}, cfg.StartIndexes)

	_, err = config("custom", "4000000001", true)
	require.ErrorContains(t, err, "expected at most 4000000000")
	_, err = config("custom", "4711", false)
	require.ErrorContains(t, err, "--execution-rpc is missing")
	_, err = config("mainnet", "4711", true)
	require.ErrorContains(t, err, "--execution-rpc is missing")
}
