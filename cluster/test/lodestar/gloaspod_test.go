//go:build e2e

package lodestar

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// standIn is a running gloas.mjs.
type standIn struct{ url string }

func withScripts(t *testing.T, packages string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, scripts))
	require.NoError(t, os.Symlink(filepath.Join(programs.Path(t, packages), "node_modules"),
		filepath.Join(dir, "node_modules")))
	return dir
}

func startStandIn(t *testing.T, chain duties.Chain, address string, knowsGloas bool) standIn {
	t.Helper()
	_, port, _ := strings.Cut(address, ":")
	options, err := json.Marshal(map[string]any{
		"port":                  json.Number(port),
		"knowsGloas":            knowsGloas,
		"secondsPerSlot":        chain.SecondsPerSlot,
		"genesisForkVersion":    fmt.Sprintf("0x%x", devchain.ForkVersion),
		"genesisValidatorsRoot": chain.GenesisValidatorsRoot,
	})
	require.NoError(t, err)
	script := filepath.Join(withScripts(t, "lodestar-gloas"), "gloas.mjs")
	start(t, nil, "env", "LODESTAR_PRESET=minimal", "node", script, string(options))
	s := standIn{"http://" + address}
	require.Eventually(t, func() bool { return s.get(t, "settings", new(any)) == nil }, patience,
		50*time.Millisecond, "gloas.mjs")
	return s
}

func (s standIn) get(t *testing.T, what string, answer any) error {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/test/"+what, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: status %d: %s: %w", what, response.StatusCode, body, err)
	}
	return json.Unmarshal(body, answer)
}

// startSharing starts a pod of the pool. Its client stops first, so that the proxy does not wait
// for other pods.
func (c *cluster) startSharing(t *testing.T, name, group string, knowsGloas bool) standIn {
	t.Helper()
	keymanager := porttest.Reserve(t).String()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("any"), 0o600))
	var signers []string
	for _, n := range c.Nodes {
		signers = append(signers, n.Signer)
	}
	start(t, nil, programs.Path(t, "keysteward"), "signer-proxy",
		"--signer", strings.Join(signers, ","), "--token-file", c.AdminTokenFile,
		"--pool", poolName, "--pod", name, "--group", group, "--listen", porttest.Reserve(t).String(),
		"--keymanager-url", "http://"+keymanager, "--keymanager-token-file", token)
	return startStandIn(t, c.chain, keymanager, knowsGloas)
}

// scheduleNode is a beacon node that has a configuration and a head, but no blocks.
type scheduleNode struct{ *beacontest.Node }

func startScheduleNode(t *testing.T, chain duties.Chain) *scheduleNode {
	t.Helper()
	node := beacontest.Start(t, validator.Network{
		ChainID:               devchain.DefaultChainID,
		DepositContract:       devchain.DepositContract(),
		ForkVersion:           devchain.ForkVersion,
		GenesisValidatorsRoot: common.HexToHash(chain.GenesisValidatorsRoot),
	})
	node.Set(func(n *beacontest.Node) {
		n.GenesisTime = chain.GenesisTime
		n.SlotsPerEpoch = uint64(chain.SlotsPerEpoch)
		n.Before = func() {
			n.HeadSlot = uint64(chain.Slot(time.Now()))
			n.FinalizedEpoch = n.HeadSlot/n.SlotsPerEpoch - 2
		}
	})
	return &scheduleNode{node}
}

// schedule takes the configuration as Lodestar encodes it. The epoch 0 stands for a node that lacks
// Gloas.
func (n *scheduleNode) schedule(t *testing.T, encoder standIn, gloas int64) {
	t.Helper()
	what := "spec"
	if gloas != 0 {
		what += fmt.Sprint("?gloas=", gloas)
	}
	var spec map[string]any
	require.NoError(t, encoder.get(t, what, &spec))
	n.Set(func(node *beacontest.Node) { node.Spec = spec })
}
