//go:build integration

package scenarios

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/test/internal/leafjudge"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// izarClient stands in for a validator client, because no release has Izar. It finds keys, counters
// and watermarks where the branches of Lighthouse and Prysm of January 2027 look for them.
type izarClient struct {
	bls []validator.PublicKey
	pq  map[leanxmss.PublicKey]*izarClientKey
}

type izarClientKey struct {
	leafjudge.Counter
	vrfRoot leanxmss.VRFRoot
	prover  *leanxmss.Prover
	// target is the watermark of attestations.
	target uint64
}

func loadIzarClient(t *testing.T, dir string, layout keystore.Layout) *izarClient {
	t.Helper()
	bls, err := keystore.Check(dir, layout)
	require.NoError(t, err)
	c := &izarClient{bls: bls, pq: make(map[leanxmss.PublicKey]*izarClientKey)}
	if layout == keystore.Prysm {
		c.loadAsPrysm(t, dir)
	} else {
		c.loadAsLighthouse(t, dir)
	}
	return c
}

// readYAML leaves the value unchanged if the file is missing.
func readYAML(t *testing.T, name string, value any) {
	t.Helper()
	text, err := os.ReadFile(name)
	if !os.IsNotExist(err) {
		require.NoError(t, err)
		require.NoError(t, yaml.Unmarshal(text, value))
	}
}

func (c *izarClient) loadAsLighthouse(t *testing.T, dir string) {
	t.Helper()
	var definitions []struct {
		Key      string `yaml:"voting_public_key"`
		Keystore string `yaml:"voting_keystore_path"`
		Password string `yaml:"voting_keystore_password_path"`
	}
	readYAML(t, filepath.Join(dir, "validators", "validator_definitions.yml"), &definitions)
	for _, d := range definitions {
		if len(d.Key) != len(leanxmss.PublicKey{}.String()) {
			continue
		}
		key := c.open(t, d.Keystore, d.Password)
		in, err := os.Open(filepath.Join(dir, "post-quantum", "slashing-protection.json"))
		require.NoError(t, err)
		file, err := signinghistory.ReadLeafFile(in)
		require.NoError(t, err)
		require.NoError(t, in.Close())
		for _, history := range file.Keys {
			if history.PublicKey == key.Key {
				key.Next, key.target = uint32(history.Used.End()), history.Attestation.Target
			}
		}
		require.NotZero(t, key.Next, "Lighthouse refuses a key without a history")
	}
}

func (c *izarClient) loadAsPrysm(t *testing.T, dir string) {
	t.Helper()
	var options map[string]string
	readYAML(t, filepath.Join(dir, "proposer.yaml"), &options)
	if options["xmss-keys-dir"] == "" {
		return
	}
	require.Equal(t, "true", options["xmss-allow-pruned-keys"])
	names, err := filepath.Glob(filepath.Join(options["xmss-keys-dir"], "*.json"))
	require.NoError(t, err)
	for _, name := range names {
		stem := filepath.Base(name[:len(name)-len(".json")])
		key := c.open(t, name, filepath.Join(options["xmss-secrets-dir"], stem+".txt"))
		var protection struct {
			Leaf   uint32 `yaml:"lastSignedLeaf"`
			Target uint64 `yaml:"lastSignedAttestationTargetEpoch"`
		}
		readYAML(t, filepath.Join(options["datadir"], "signing-protection", key.Key.String()+".yaml"), &protection)
		key.Next, key.target = protection.Leaf+1, protection.Target
	}
}

func (c *izarClient) open(t *testing.T, name, passwordFile string) *izarClientKey {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	file, err := keystore.ParsePostQuantum(text)
	require.NoError(t, err)
	password, err := keystore.ReadPassword(passwordFile)
	require.NoError(t, err)
	seed, err := file.Decrypt(password, keystore.Network{ChainID: file.ChainID, AllowsPruned: true})
	require.NoError(t, err)
	cache := func(tree leanxmss.Tree) *leanxmss.Cache {
		cache, err := leanxmss.ReadCacheFile(tree.CacheName(name), tree, file.Key.Size)
		require.NoError(t, err)
		return cache
	}
	key := &izarClientKey{Counter: leafjudge.Counter{Key: file.Key.PublicKey}, vrfRoot: file.Key.VRFRoot}
	key.Signer, err = leanxmss.NewSigner(seed, file.Key, cache(leanxmss.XMSS))
	require.NoError(t, err)
	key.prover, err = leanxmss.NewProver(seed, file.Key, cache(leanxmss.VRF))
	require.NoError(t, err)
	c.pq[key.Key] = key
	return key
}
