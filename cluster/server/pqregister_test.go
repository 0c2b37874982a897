package server

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	goethereum "github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// officialRequests has the SHA-256 of the calldata that eth-xmss-vrf 0.8.0 gives for the
// development chain, with keys of 65,536 leaves and slots and proofs at leaf 0. The first two
// validators are of the cluster's mnemonic, and the third is imported.
var officialRequests = []struct{ pubkey, sha256 string }{
	{
		"0xb384f767d964e100c8a9b21018d08c25ffebae268b3ab6d610353897541971726dbfc3c7463884c68a531515aab94c87",
		"0f6d5c0712f2c9619eba381ab92921f4041c3f248797be9cc34c385e59c09c0f",
	},
	{
		"0xb3d89e2f29c712c6a9f8e5a269b97617c4a94dd6f6662ab3b07ce9e5434573f15b5c988cd14bbd5804f77156a8af1cfa",
		"0e56e866df46343893b6aacc921ac0bd2291f8e68540212adfd9d38946fda49a",
	},
	{
		"0x8fad74f851ed1abeef0c7053cbdab0cc2ac44dc2fd8996e3957f1804519179281289045bec4b5d7fef84cac9793ee7a6",
		"9e134a6342a93fe2210516303ad0e130821188945ad6619c3a8f9a39e0253a38",
	},
}

// ownedTestnet is a server on a development chain. Its funding account owns the validators of
// officialRequests, which have been active since genesis.
type ownedTestnet struct {
	*testServer

	chain    *devchain.Chain
	contract common.Address
}

func startOwnedTestnet(t *testing.T) *ownedTestnet {
	t.Helper()
	account, err := keystore.StoreKey(t.TempDir(), "password", 2, 1)
	require.NoError(t, err)
	chain, err := devchain.Start(t.Context(), devchain.Config{
		Dir: t.TempDir(), RPCAddr: "127.0.0.1:0", Funded: account.Address,
		Period: 250 * time.Millisecond, PQContracts: true,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, chain.Close()) })
	node := beacontest.Start(t, validator.Network{
		ChainID: chain.ChainID(), DepositContract: chain.DepositContract(),
		ForkVersion: [4]byte{0x10, 0, 0, 0x38}, GenesisValidatorsRoot: [32]byte{0x5a},
	})
	for _, request := range officialRequests {
		v := node.Stake(common.FromHex(request.pubkey), "active_ongoing")
		v.Credentials = validator.AddressCredentials(account.Address)
	}
	node.Set(func(n *beacontest.Node) {
		n.GenesisTime = time.Now().Unix()
		n.NeverFinal = true
		n.Final.Root = beacontest.Root{1}
		n.Spec = map[string]any{"SECONDS_PER_SLOT": "12", "ELECTRA_FORK_EPOCH": "0", "HEZE_FORK_EPOCH": "900001"}
		n.Extend(beacontest.Block{Root: beacontest.Root{1}})
		n.Spoil = func(_, body string) string {
			return strings.ReplaceAll(body, `"activation_epoch":"2"`, `"activation_epoch":"0"`)
		}
	})
	n := &ownedTestnet{testServer: testServers(t, "a")[0], chain: chain}
	n.contract, _ = chain.PQContract()
	n.flags = slices.Concat(n.flags, []string{
		"--network", "custom", "--beacon-api", node.URL, "--execution-rpc", chain.RPC(), "--confirmations", "1",
		"--funding-keystore", account.URL.Path, "--funding-password-file", texttest.File(t, "password"),
		"--withdrawal-address", account.Address.Hex(), "--deposits", "off", "--pq-contract", n.contract.Hex(),
	})
	n.start()
	return n
}

func (n *ownedTestnet) command(args ...string) string {
	n.t.Helper()
	root := cli.New("test")
	var out bytes.Buffer
	root.SetArgs(append(args, "--server", "http://"+n.api, "--token-file", texttest.File(n.t, n.admin)))
	root.SetIn(strings.NewReader(""))
	root.SetOut(&out)
	root.SetErr(&out)
	require.Zero(n.t, cli.Run(n.t.Context(), root), "%v: %s", args, &out)
	return out.String()
}

// moveIn uses two test vectors of BIP-39.
func (n *ownedTestnet) moveIn() {
	t := n.t
	n.command("init", "--mnemonic-file", texttest.File(t, strings.Repeat("abandon ", 23)+"art"))
	other, err := validator.ParseMnemonic(strings.Repeat("zoo ", 23) + "vote")
	require.NoError(t, err)
	secret, err := other.Seed("").SigningKey(0)
	require.NoError(t, err)
	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, "0.yaml"),
		fmt.Appendf(nil, "type: file-raw\nkeyType: BLS\nprivateKey: \"%#x\"\n", secret.Bytes()), 0o600))
	n.command("keys", "import", folder)
	require.Eventually(t, func() bool {
		_, text := n.call(n.admin, "GET", "http://"+n.api+"/v1/keys", "")
		return strings.Count(text, `"validatorStatus"`) == len(officialRequests)
	}, 2*time.Minute, 100*time.Millisecond)
}

func TestRequestsEqualThoseOfTheOfficialLibraryAndAreSentOnce(t *testing.T) {
	t.Parallel()
	n := startOwnedTestnet(t)
	n.moveIn()
	folder := t.TempDir()
	plan, requests := filepath.Join(folder, "plan.json"), filepath.Join(folder, "requests.json")
	n.command("pq", "plan", "--pool", "default", "--out", plan)
	n.command("pq", "build", plan, "--leaves", "65536", "--out", filepath.Join(folder, "built"))

	said := n.command("pq", "register", plan, "--out", requests)
	require.Contains(t, said, n.contract.Hex())
	require.Equal(t, said, n.command("pq", "register", plan, "--out", requests), "with the same SHA-256")
	file, err := pqfile.ReadRequests(requests)
	require.NoError(t, err)
	sums := make(map[string]string)
	for _, request := range file.Entries {
		sums[request.Pubkey.String()] = fmt.Sprintf("%x", sha256.Sum256(request.Calldata()))
	}
	for _, want := range officialRequests {
		require.Equal(t, want.sha256, sums[want.pubkey], want.pubkey)
	}

	n.command("pq", "register", plan, "--yes", "--wait", "--timeout", "1m")
	require.Contains(t, n.command("pq", "register", plan), "3 already on the chain")
	require.Contains(t, n.command("deposits", "changes"),
		"register the post-quantum key of "+officialRequests[2].pubkey)
	client, err := ethclient.Dial(n.chain.RPC())
	require.NoError(t, err)
	defer client.Close()
	logs, err := client.FilterLogs(t.Context(), goethereum.FilterQuery{Addresses: []common.Address{n.contract}})
	require.NoError(t, err)
	require.Len(t, logs, len(officialRequests))
	for i, log := range logs {
		require.Equal(t, file.Entries[i].Calldata()[:130], log.Data[common.AddressLength:])
	}
}
