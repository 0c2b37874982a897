//go:build e2e

package lodestar

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// standIn is a running gloas.mjs.
type standIn struct{ url string }

func withScripts(t *testing.T, packages string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, scripts))
	require.NoError(t, os.Symlink(filepath.Join(programs.Path(t, packages), "node_modules"), filepath.Join(dir, "node_modules")))
	return dir
}

func startStandIn(t *testing.T, chain duties.Chain, address string, knowsGloas bool) standIn {
	t.Helper()
	_, port, _ := strings.Cut(address, ":")
	options, err := json.Marshal(map[string]any{
		"port": json.Number(port), "knowsGloas": knowsGloas, "secondsPerSlot": chain.SecondsPerSlot,
		"genesisForkVersion": fmt.Sprintf("0x%x", devchain.ForkVersion), "genesisValidatorsRoot": chain.GenesisValidatorsRoot,
	})
	require.NoError(t, err)
	script := filepath.Join(withScripts(t, "lodestar-gloas"), "gloas.mjs")
	start(t, nil, "env", "LODESTAR_PRESET=minimal", "node", script, string(options))
	s := standIn{"http://" + address}
	require.Eventually(t, func() bool { return s.get(t, "settings", new(any)) == nil }, patience, 50*time.Millisecond, "gloas.mjs")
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

// startSharing starts a pod of the pool. Its client stops first, so that the proxy does not wait for other pods.
func (c *cluster) startSharing(t *testing.T, name, group string, knowsGloas bool) standIn {
	t.Helper()
	keymanager := porttest.Reserve(t).String()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("any"), 0o600))
	var signers []string
	for _, n := range c.Nodes {
		signers = append(signers, n.Signer)
	}
	start(t, nil, programs.Path(t, "keysteward"), "signer-proxy", "--signer", strings.Join(signers, ","), "--token-file", c.AdminTokenFile,
		"--pool", poolName, "--pod", name, "--group", group, "--listen", porttest.Reserve(t).String(),
		"--keymanager-url", "http://"+keymanager, "--keymanager-token-file", token)
	return startStandIn(t, c.chain, keymanager, knowsGloas)
}

// scheduleNode is a beacon node that has a configuration and a head, but no blocks.
type scheduleNode struct {
	url  string
	spec atomic.Pointer[json.RawMessage]
}

func startScheduleNode(t *testing.T, chain duties.Chain) *scheduleNode {
	t.Helper()
	n := &scheduleNode{}
	n.url = porttest.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		slot := chain.Slot(time.Now())
		checkpoint := map[string]string{"epoch": strconv.FormatInt(slot/chain.SlotsPerEpoch-2, 10), "root": chain.GenesisValidatorsRoot}
		data, serves := map[string]any{
			"spec":    n.spec.Load(),
			"syncing": map[string]any{"head_slot": strconv.FormatInt(slot, 10), "is_syncing": false},
			"deposit_contract": map[string]string{
				"chain_id": strconv.FormatUint(devchain.DefaultChainID, 10), "address": devchain.DepositContract().Hex(),
			},
			"genesis": map[string]string{
				"genesis_time": strconv.FormatInt(chain.GenesisTime, 10), "genesis_validators_root": chain.GenesisValidatorsRoot,
				"genesis_fork_version": fmt.Sprintf("0x%x", devchain.ForkVersion),
			},
			"finality_checkpoints": map[string]any{"current_justified": checkpoint, "finalized": checkpoint},
			"pending_deposits":     []any{},
			"validators":           []any{},
		}[path.Base(r.URL.Path)]
		if !serves {
			http.NotFound(w, r)
			return
		}
		assert.NoError(t, json.NewEncoder(w).Encode(map[string]any{"execution_optimistic": false, "finalized": true, "data": data}))
	})).URL
	return n
}

// schedule takes the configuration as Lodestar encodes it. The epoch 0 stands for a node that lacks Gloas.
func (n *scheduleNode) schedule(t *testing.T, encoder standIn, gloas int64) {
	t.Helper()
	what := "spec"
	if gloas != 0 {
		what += fmt.Sprint("?gloas=", gloas)
	}
	var spec json.RawMessage
	require.NoError(t, encoder.get(t, what, &spec))
	n.spec.Store(&spec)
}
