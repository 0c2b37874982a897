//go:build integration

package scenarios

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/programs"
)

// These numbers are those of docs/start/test-network.md.
const (
	ownGenesisKeys   = 64
	otherGenesisKeys = 64
	addedKeys        = 4
)

// timeToGenesis must cover steps 2 to 4 on a busy machine.
const timeToGenesis = 90 * time.Second

// TestManualForTestNetworksWorks runs the keysteward commands of docs/start/test-network.md as they
// are printed, except for the login, and compares their output with the page. There is no
// Kubernetes: helm only renders the charts, and real processes take the place of the pods. The
// execution client is real. The beacon node and the validator clients are simulated.
func TestManualForTestNetworksWorks(t *testing.T) {
	t.Parallel()
	n := newTestNetwork(t)
	n.follow("1. Create the genesis state")
	n.startChain()
	n.follow("2. Install Keysteward", "3. Put your keys into a pool", "4. Start the validators")
	n.awaitServed(n.genesis[:ownGenesisKeys])
	require.True(t, time.Now().Before(n.chain.Start(0)), "the pods got their keys after genesis")
	require.NoError(t, sleep.For(t.Context(), time.Until(n.chain.Start(0))))
	require.ElementsMatch(t, n.genesis[:ownGenesisKeys], n.attestInFirstSlot())

	n.await(printedCommand{text: "keysteward status", output: []string{"…Keys wait for a confirmation…"}})
	n.follow("Share the mnemonic")
	n.await(printedCommand{text: "keysteward status | grep -c 'Keys wait for a confirmation'", output: []string{"0"}})

	n.writeValues(ownGenesisKeys + addedKeys)
	n.follow("Add validators")
	paid := strings.Fields(n.must(`keysteward deposits list -o json | jq -r '.deposits[].pubkey'`))
	require.Len(t, paid, addedKeys)
	require.NotContains(t, n.genesis, paid[0])
	n.awaitServed(slices.Concat(n.genesis[:ownGenesisKeys], paid))

	n.beacon.Set(func(b *beacontest.Node) { b.GenesisTime += 3600 })
	n.await(printedCommand{text: "keysteward status -o json", output: []string{`…"network-reset"…`}})
	n.follow("Reset the network")
	n.writeValues(0)
	n.startChain()
	n.follow("2. Install Keysteward", "3. Put your keys into a pool", "4. Start the validators")
	n.awaitServed(n.genesis[:ownGenesisKeys])
}

// testNetwork is the reader's folder, and what she has started.
type testNetwork struct {
	t         *testing.T
	root, dir string
	nodes     *local.Nodes
	beacon    *beacontest.Node
	chain     duties.Chain
	genesis   []string // genesis has the public keys of the genesis state.
	pods      []*duties.Client
}

func newTestNetwork(t *testing.T) *testNetwork {
	t.Helper()
	root, err := programs.Root()
	require.NoError(t, err)
	n := &testNetwork{t: t, root: root, dir: t.TempDir()}
	for _, folder := range []string{"bin", "cluster/deploy/testnet"} {
		require.NoError(t, os.MkdirAll(filepath.Join(n.dir, folder), 0o700))
	}
	for _, name := range []string{"keysteward", "helm"} {
		require.NoError(t, os.Symlink(programs.Path(t, name), filepath.Join(n.dir, "bin", name)))
	}
	for _, name := range []string{"cluster/deploy/chart", "cluster/deploy/validators"} {
		require.NoError(t, os.Symlink(filepath.Join(root, name), filepath.Join(n.dir, name)))
	}
	mnemonic, err := validator.NewMnemonic([32]byte(common.FromHex(randomHex())))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "mnemonic.txt"), []byte(mnemonic.Reveal()+"\n"), 0o600))
	n.writeValues(0)
	return n
}

// writeValues edits the three files as the page asks.
func (n *testNetwork) writeValues(poolKeys int) {
	edit := strings.NewReplacer("0x…", local.WithdrawalAddress, "v…", "v7.1.6",
		"keys: 0}", fmt.Sprintf("keys: %d}", poolKeys))
	for _, name := range []string{"keysteward.yaml", "pool.yaml", "validators.yaml"} {
		path := filepath.Join("cluster/deploy/testnet", name)
		text := edit.Replace(readText(n.t, filepath.Join(n.root, path)))
		require.NoError(n.t, os.WriteFile(filepath.Join(n.dir, path), []byte(text), 0o600))
	}
}

// startChain starts a network whose genesis state has the reader's deposits, and after them those
// of another team.
func (n *testNetwork) startChain() {
	t := n.t
	n.nodes = newLauncher(t, 3, func(o *local.NodesOptions) { o.WithoutSigner = true }).Nodes
	n.chain = duties.Chain{
		GenesisTime:           time.Now().Add(timeToGenesis).Unix(),
		GenesisValidatorsRoot: "0x" + randomHex(),
		SecondsPerSlot:        12,
		SlotsPerEpoch:         32,
	}
	execution := n.nodes.Chain()
	n.beacon = beacontest.Start(t, validator.Network{
		ChainID:               execution.ChainID,
		DepositContract:       common.HexToAddress(execution.DepositContract),
		ForkVersion:           devchain.ForkVersion,
		GenesisValidatorsRoot: common.HexToHash(n.chain.GenesisValidatorsRoot),
	})
	others := n.must(fmt.Sprintf(`keysteward deposit-data --mnemonic-file `+
		`mnemonic.txt --network custom --fork-version "$FORK_VERSION" --start %d --count `+
		`%d --withdrawal-address "$ADDRESS" 2>/dev/null`, ownGenesisKeys, otherGenesisKeys))
	n.genesis = slices.Concat(n.keysOf(readText(t, filepath.Join(n.dir, "deposits.json"))), n.keysOf(others))
	chain := n.chain
	n.beacon.Set(func(b *beacontest.Node) {
		b.GenesisTime = chain.GenesisTime
		b.Spec = map[string]any{
			"SECONDS_PER_SLOT":                 "12",
			"PRESET_BASE":                      "mainnet",
			"EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "256",
		}
		b.Before = func() { b.HeadSlot = uint64(max(0, chain.Slot(time.Now()))) }
		b.Spoil = func(_, body string) string {
			return strings.ReplaceAll(body, `"activation_epoch":"2"`, `"activation_epoch":"0"`)
		}
		for i, key := range n.genesis {
			v := beacontest.NewValidator(i, "active_ongoing")
			v.Credentials = validator.AddressCredentials(common.HexToAddress(local.WithdrawalAddress))
			b.Validators[validator.PublicKey(common.FromHex(key))] = v
		}
	})
}

func (n *testNetwork) keysOf(depositData string) (keys []string) {
	var deposits []struct{ Pubkey string }
	require.NoError(n.t, json.Unmarshal([]byte(depositData), &deposits))
	for _, d := range deposits {
		keys = append(keys, "0x"+d.Pubkey)
	}
	return keys
}

// follow runs the commands under these headings.
func (n *testNetwork) follow(headings ...string) {
	page := readText(n.t, filepath.Join(n.root, "docs/start/test-network.md"))
	for _, heading := range headings {
		_, rest, _ := strings.Cut(page, "\n## "+heading+"\n")
		section, _, _ := strings.Cut(rest, "\n## ")
		for _, command := range printedCommands(n.t, section) {
			n.run(command)
		}
	}
}

func (n *testNetwork) run(command printedCommand) {
	begins := func(prefix string) bool { return strings.HasPrefix(command.text, prefix) }
	render := strings.Replace(command.text, "helm install", "helm template", 1)
	switch {
	case begins("helm install keysteward "):
		require.Contains(n.t, n.must(render), "http://beacon.ethereum.svc:3500")
		n.startServers()
	case begins("helm install main "):
		// Only an installation can read that Secret.
		rendered := n.must(render + " --set keysteward.caFrom=")
		require.Contains(n.t, rendered, "--chain-config-file=/network/config.yaml")
		n.startPods()
	case begins("helm uninstall main "):
		n.pods = nil
	case begins("helm uninstall keysteward "):
		require.NoError(n.t, n.nodes.Stop())
	case begins("kubectl "), begins("keysteward login "):
	case len(command.output) > 0:
		n.await(command)
	default:
		n.must(command.text)
	}
}

// startServers gives the nodes nothing about the network but its beacon node, as the chart does.
// They keep the default quarantine.
func (n *testNetwork) startServers() {
	n.nodes.UseChain(local.ClusterChain{RPC: n.nodes.Chain().RPC})
	n.nodes.Flags = func(i int) []string {
		signer, _ := url.Parse(n.nodes.Signers()[i])
		return []string{
			"--beacon-api", n.beacon.URL, "--signer-addr", signer.Host, "--confirmations", "1",
			"--rest-after-proof", "12m48s",
		}
	}
	require.NoError(n.t, n.nodes.StartNodes(n.t.Context()))
}

// startPods starts three proxies, whose clients poll for their keys.
func (n *testNetwork) startPods() {
	ports, err := n.nodes.FreePorts(n.t.Context(), 3)
	require.NoError(n.t, err)
	for i, port := range ports {
		name := fmt.Sprint("main-", i)
		_, err := n.nodes.Program(n.t.Context(), name, n.nodes.Binary(), "signer-proxy",
			"--pool", "main", "--namespace", "validators",
			"--pod", name, "--listen", address(port),
			"--signer", strings.Join(n.nodes.Signers(), ","), "--token-file", n.nodes.AdminToken())
		require.NoError(n.t, err)
		pod := duties.New([]string{"http://" + address(port)}, "", "", nil)
		n.t.Cleanup(pod.Close)
		n.pods = append(n.pods, pod)
	}
}

// pollKeys returns the keys that at least one pod serves.
func (n *testNetwork) pollKeys() []string {
	served := map[string]bool{}
	for _, pod := range n.pods {
		keys, _ := pod.PublicKeys(n.t.Context()) // A proxy that is starting has none.
		for _, key := range keys {
			served[key] = true
		}
	}
	return slices.Collect(maps.Keys(served))
}

// awaitServed waits until the pods serve exactly these keys. The status counts a key as shared
// before a proxy has asked for it.
func (n *testNetwork) awaitServed(keys []string) {
	require.EventuallyWithT(n.t, func(c *assert.CollectT) {
		require.ElementsMatch(c, keys, n.pollKeys())
	}, patience, 500*time.Millisecond)
}

// attestInFirstSlot returns the keys for which a pod got that signature.
func (n *testNetwork) attestInFirstSlot() []string {
	signed := map[string]bool{}
	for _, pod := range n.pods {
		keys, err := pod.PublicKeys(n.t.Context())
		require.NoError(n.t, err)
		for _, key := range keys {
			_, err := pod.Sign(n.t.Context(), key, n.chain.Attestation(0, 0))
			require.NoError(n.t, err)
			signed[key] = true
		}
	}
	return slices.Collect(maps.Keys(signed))
}

// await repeats a command that changes nothing until it prints what is expected.
func (n *testNetwork) await(command printedCommand) {
	require.EventuallyWithT(n.t, func(c *assert.CollectT) {
		n.pollKeys()
		out, _ := n.shell(command.text) // The status fails while something needs attention.
		require.Regexp(c, command.pattern(), out)
	}, 2*patience, 500*time.Millisecond, command.text)
}

func (n *testNetwork) must(command string) string {
	out, err := n.shell(command)
	require.NoError(n.t, err, "%s: %s", command, out)
	return out
}

func (n *testNetwork) shell(command string) (string, error) {
	shell := exec.CommandContext(n.t.Context(), "bash", "-c", command)
	shell.Dir = n.dir
	shell.Env = []string{
		"PATH=" + filepath.Join(n.dir, "bin") + ":" + os.Getenv("PATH"), "HOME=" + n.dir,
		"FORK_VERSION=" + fmt.Sprintf("0x%x", devchain.ForkVersion), "ADDRESS=" + local.WithdrawalAddress,
	}
	if n.nodes != nil {
		shell.Env = append(shell.Env, "KEYSTEWARD_SERVER="+strings.Join(n.nodes.APIs(), ","),
			"KEYSTEWARD_TOKEN_FILE="+n.nodes.AdminToken())
	}
	out, err := shell.CombinedOutput()
	return string(out), err
}
