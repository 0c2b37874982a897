//go:build e2e

package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const firstPageKeys = 16

// TestManualForValidatorsOnKubernetesWorks runs the commands of docs/start/run-validators.md as
// they are printed. Only the values are edited, as the page asks. The execution client is real.
// There is no beacon node, and the validator client is simulated. The same installation then goes
// through the recipes of docs/start/kubernetes.md and docs/operate/restores.md.
//
//nolint:paralleltest // there is one Kubernetes
func TestManualForValidatorsOnKubernetesWorks(t *testing.T) {
	s := openKubeCluster(t)
	s.clear(t)
	r := newManualReader(t, s)
	defer r.logFailure(t)
	b, commands := r.prepareFirstPage(t)
	r.mustRun(t, commands[:len(commands)-1]...)
	require.Equal(t, "600\n600\n", r.mustRun(t, "stat -c %a kek.txt mnemonic.txt"))
	kek, err := os.ReadFile(filepath.Join(r.dir, "kek.txt"))
	require.NoError(t, err)
	require.Regexp(t, "^[0-9a-f]{64}\n?$", string(kek))
	await(t, commandTime, "all keys attest", func(c *assert.CollectT) {
		require.Equal(c, firstPageKeys, b.attested(b.epoch()-1))
	})
	r.awaitHealthy(t, commands[len(commands)-1])

	killed := s.labeledLeader(t)
	s.kill(t, killed, "keysteward")
	r.mustRun(t, "keysteward tokens create after-the-kill --role viewer --out token")
	r.awaitHealthy(t, "keysteward status")
	await(t, commandTime, "the kubelet reports the restart", func(c *assert.CollectT) {
		pod := s.pod(t, system, killed.Name)
		require.Greater(c, pod.Status.ContainerStatuses[0].RestartCount,
			killed.Status.ContainerStatuses[0].RestartCount)
	})

	t.Run("the leader's node is drained", func(t *testing.T) { r.drain(t, b) })
	t.Run("everything is lost", func(t *testing.T) { r.loseEverything(t, b) })
	r.stopValidators(t)
}

// prepareFirstPage gives the reader what the page requires, and returns the page's commands.
func (r *manualReader) prepareFirstPage(t *testing.T) (b *beacon, commands []string) {
	t.Helper()
	r.loadBox(t)
	b = r.startBeacon(t, firstPageKeys)
	keys := writeKeystores(t, filepath.Join(r.dir, "keystores"))
	r.editValues(t, r.startChainWithStakes(t, keys), b.url)

	page, err := os.ReadFile(filepath.Join(r.root, "docs/start/run-validators.md"))
	require.NoError(t, err)
	commands = commandsIn(string(page))
	require.LessOrEqual(t, len(commands), 10)
	require.LessOrEqual(t, len(strings.Fields(string(page))), 600)
	return b, commands
}

func (r *manualReader) stopValidators(t *testing.T) {
	t.Helper()
	if !t.Failed() {
		r.kubectl(t, "delete", "deployment", "main", "-n", validators)
		r.kubectl(t, "delete", "pods", "--all", "-n", validators, "--grace-period=1", "--wait=false")
	}
}

func (s *kubeCluster) labeledLeader(t *testing.T) (leader corev1.Pod) {
	t.Helper()
	await(t, commandTime, "one pod has the leader's label", func(c *assert.CollectT) {
		labeled, err := read[corev1.PodList](t.Context(), s, "get", "pods", "-n", system,
			"-l", "keysteward.io/role=leader")
		require.NoError(c, err)
		require.Len(c, labeled.Items, 1)
		leader = labeled.Items[0]
	})
	return leader
}

func (r *manualReader) awaitHealthy(t *testing.T, status string) {
	t.Helper()
	var out string
	await(t, time.Minute, "status is healthy", func(c *assert.CollectT) {
		var err error
		out, err = r.tryCommand(t, status)
		require.NoError(c, err, out)
		require.Contains(c, out, fmt.Sprint(firstPageKeys, " shared by 3 pods"))
	})
	t.Log(out)
}

// editValues writes edited copies of the three files into the reader's folder.
func (r *manualReader) editValues(t *testing.T, chain *devchain.Chain, beaconURL string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Join(r.dir, "cluster/deploy/start"), 0o700))
	simulated, err := os.ReadFile("testdata/shared.yaml")
	require.NoError(t, err)
	r.edit(t, "pool.yaml", "")
	r.edit(t, "validators.yaml", string(simulated), `{pool: main, replicas: 3, image: "", beaconNode: `+beaconURL+"}")
	r.edit(t, "keysteward.yaml", fmt.Sprintf(`
image: {tag: dev, pullPolicy: Never}
network:
  name: custom
  custom: {chainId: %d, depositContract: "%s", forkVersion: "0x%x", confirmations: 1}
beaconApi: ""
deposits: {enabled: false, executionRpc: [%q]}
podAntiAffinity: preferred
resources: {requests: {cpu: 50m, memory: 128Mi}}
minReadySeconds: 1
extraArgs: [--rest-after-proof=2s, --genesis-time=%d, --genesis-validators-root=%s,
  --seconds-per-slot=%d, --slots-per-epoch=%d]`,
		chain.ChainID(), chain.DepositContract().Hex(), devchain.ForkVersion, chain.RPC(),
		r.beacon.GenesisTime, r.beacon.GenesisValidatorsRoot, r.beacon.SecondsPerSlot, r.beacon.SlotsPerEpoch))
}

// edit copies a file. It fills in the addresses, and replaces the top-level values that the changes
// have.
func (r *manualReader) edit(t *testing.T, name string, changes ...string) {
	t.Helper()
	path := filepath.Join("cluster/deploy/start", name)
	shipped, err := os.ReadFile(filepath.Join(r.root, path))
	require.NoError(t, err)
	text := strings.ReplaceAll(string(shipped), "0x…", "0x000000000000000000000000000000000000dEaD")
	values := map[string]any{}
	for _, document := range append([]string{text}, changes...) {
		require.NoError(t, yaml.Unmarshal([]byte(document), &values))
	}
	edited, err := yaml.Marshal(values)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, path), edited, 0o600))
}

func writeKeystores(t *testing.T, dir string) (secrets []*validator.SecretKey) {
	t.Helper()
	const text = "the reader's password"
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "password.txt"), []byte(text), 0o600))
	password, err := keystore.NewPassword([]byte(text))
	require.NoError(t, err)
	for i := range byte(firstPageKeys) {
		secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), i+1))
		require.NoError(t, err)
		store, err := keystore.Encrypt(secret, password, keystore.PBKDF2, "", rand.Reader)
		require.NoError(t, err)
		content, err := json.Marshal(store)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("keystore-%d.json", i)), content, 0o600))
		secrets = append(secrets, secret)
	}
	return secrets
}
