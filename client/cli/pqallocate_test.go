package cli

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// podKey is the smallest key that a pod can get.
var podKey = sync.OnceValues(func() (ownKey, error) {
	return buildOwnKeyOfSize('p', clienttest.ChainID, leanxmss.Size{XMSS: 16, VRF: 9})
})

// pqPod is a pod whose validator has a post-quantum key, on a chain in slot 100.
type pqPod struct {
	t           *testing.T
	cluster     *clienttest.Cluster
	pubkey      validator.PublicKey
	key         leanxmss.PublicKey
	layout, out string
}

func newPQPod(t *testing.T, layout string) *pqPod {
	t.Helper()
	k, err := podKey()
	require.NoError(t, err)
	p := &pqPod{t: t, key: k.Key.PublicKey, layout: layout, out: filepath.Join(t.TempDir(), "out")}
	p.cluster, p.pubkey = withPQValidator(t, func(c *clienttest.Cluster) {
		c.Genesis = time.Now().Add(-20 * time.Minute)
		c.SetClock(c.Genesis)
	})
	at(p.cluster).completes(t, "keys", "import", k.folder(t, p.pubkey, nil))
	return p
}

func (p *pqPod) args(more ...string) []string {
	return append([]string{
		"allocate", "--pod", "web-0", "--keys", "1", "--kdf", "fast", "--layout", p.layout,
		"--out", p.out, "--slashing-protection", p.out + ".json",
	}, more...)
}

// allocate runs in a later slot than the last time.
func (p *pqPod) allocate(more ...string) said {
	p.t.Helper()
	p.cluster.Genesis = p.cluster.Genesis.Add(-12 * time.Second)
	p.cluster.ChangeRecipient()
	return at(p.cluster).completes(p.t, p.args(more...)...)
}

// emptyVolume keeps only the UID that allocate has generated.
func (p *pqPod) emptyVolume() {
	uid := p.read(keyfolder.ClaimFile)
	require.NoError(p.t, os.RemoveAll(p.out))
	require.NoError(p.t, os.Mkdir(p.out, 0o700))
	require.NoError(p.t, os.WriteFile(filepath.Join(p.out, keyfolder.ClaimFile), []byte(uid), 0o600))
}

func (p *pqPod) keyFiles() []string {
	names, err := filepath.Glob(filepath.Join(p.out, "post-quantum", "*", p.key.String()+"*"))
	require.NoError(p.t, err)
	return names
}

func (p *pqPod) read(name ...string) string {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(append([]string{p.out}, name...)...))
	require.NoError(p.t, err)
	return string(text)
}

func (p *pqPod) prysmCounter() string {
	return filepath.Join("prysm-data", "signing-protection", p.key.String()+".yaml")
}

// nextLeaf returns where the client would sign, and the watermark of its attestations.
func (p *pqPod) nextLeaf() (leaf, target uint64) {
	p.t.Helper()
	if p.layout == "prysm" {
		var counter map[string]any
		require.NoError(p.t, yaml.Unmarshal([]byte(p.read(p.prysmCounter())), &counter))
		return uint64(counter["lastSignedLeaf"].(int)) + 1, uint64(counter["lastSignedAttestationTargetEpoch"].(int))
	}
	file, err := signinghistory.ReadLeafFile(strings.NewReader(p.read("post-quantum", "slashing-protection.json")))
	require.NoError(p.t, err)
	return file.Keys[0].Used.End(), file.Keys[0].Attestation.Target
}

func (p *pqPod) clientOptions() string {
	if p.layout == "prysm" {
		return p.read("proposer.yaml")
	}
	return p.read("validators", "validator_definitions.yml")
}

// Each of these two tests has one pod, because the import of its key takes seconds.
func TestPostQuantumKeystoresOfLighthouse(t *testing.T) {
	t.Parallel()
	p := newPQPod(t, "lighthouse")
	p.requireNewLeavesEachTime()
	require.Contains(t, at(p.cluster).completes(t, "keys", "show", p.key.String()).out, p.pubkey.String())
	p.requireStartWithoutLostCaches()
	p.allocate("--post-quantum")
	ofPod, _ := p.nextLeaf()
	sh, out := at(p.cluster), filepath.Join(t.TempDir(), "export")
	sh.completes(t, "release", "--pod", "web-0", "--pod-uid", p.cluster.Allocation("default", "web-0").PodUID)
	sh.completes(t, exportTo(out, p.pubkey)...)
	_, history := readExportedKey(t, out)
	require.GreaterOrEqual(t, history.Used.End(), ofPod+16, "an export clears the leaves of pods")
}

func TestPostQuantumKeystoresOfPrysm(t *testing.T) {
	t.Parallel()
	p := newPQPod(t, "prysm")
	p.requireNewLeavesEachTime()
	p.requireThatNoCounterFalls()

	p.cluster.BeginIzar()
	require.Contains(t, p.allocate().err, "Izar has ended BLS keys")
	p.allocate("--post-quantum")
	p.cluster.Retire(p.pubkey.String(), "consolidated", "")
	for range 2 {
		require.Contains(t, p.allocate("--post-quantum").err, "no validator left")
		require.Empty(t, p.keyFiles())
		require.NotContains(t, p.clientOptions(), "xmss")
		p.emptyVolume()
	}
}

func (p *pqPod) requireNewLeavesEachTime() {
	t := p.t
	require.Contains(t, p.allocate("--post-quantum").out, "1 post-quantum keystore written")
	require.True(t, p.cluster.PodHasPQKey(p.pubkey))
	require.Len(t, p.keyFiles(), 4, "a keystore, its password and two caches")
	require.Contains(t, p.clientOptions(), filepath.Join(p.out, "post-quantum", "keys"))
	first, target := p.nextLeaf()
	require.GreaterOrEqual(t, first, uint64(32768+16*101))
	require.Equal(t, (first-32768)/16/32, target)

	p.emptyVolume()
	p.allocate("--post-quantum")
	second, _ := p.nextLeaf()
	require.GreaterOrEqual(t, second, first+16)

	require.Contains(t, p.allocate().err, "deleted 1 post-quantum keystore")
	require.Empty(t, p.keyFiles())
	require.NotContains(t, p.clientOptions(), "post-quantum")
}

func (p *pqPod) requireThatNoCounterFalls() {
	const signed = "lastSignedLeaf: 60000\nlastSignedAttestationTargetEpoch: 99\n"
	root, _, _ := strings.Cut(p.read(p.prysmCounter()), "\n")
	require.NoError(p.t, os.WriteFile(filepath.Join(p.out, p.prysmCounter()), []byte(root+"\n"+signed), 0o600))
	p.allocate("--post-quantum")
	leaf, target := p.nextLeaf()
	require.Equal(p.t, []uint64{60001, 99}, []uint64{leaf, target})
}

func (p *pqPod) requireStartWithoutLostCaches() {
	away := p.cluster.CacheFolder + ".away"
	require.NoError(p.t, os.Rename(p.cluster.CacheFolder, away))
	got := p.allocate("--post-quantum")
	require.Contains(p.t, got.err, "a validator cannot sign from Izar on")
	require.Contains(p.t, got.out, "holds 1 key")
	require.False(p.t, p.cluster.PodHasPQKey(p.pubkey), "status must name the pod")
	require.Empty(p.t, p.keyFiles())
	require.NoError(p.t, os.RemoveAll(p.cluster.CacheFolder))
	require.NoError(p.t, os.Rename(away, p.cluster.CacheFolder))
}

func TestPostQuantumKeystoresNeedAClientWithACounter(t *testing.T) {
	t.Parallel()
	p := &pqPod{out: filepath.Join(t.TempDir(), "out")}
	sh := at(clienttest.Start(t, 1))
	for _, p.layout = range []string{"teku", "nimbus", "lodestar"} {
		sh.refusesWith(t, "use Lighthouse or Prysm", p.args("--post-quantum")...)
	}
	sh.refusesWith(t, "needs --slashing-protection",
		"allocate", "--pod", "a", "--keys", "1", "--layout", "prysm", "--out", p.out, "--post-quantum")
	require.NoDirExists(t, p.out)
}
