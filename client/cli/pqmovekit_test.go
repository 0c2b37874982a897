package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the deposit CLI's names.
const (
	ownKeystore     = "validator_keys/keystore-m_5326_3600_1337_0_0_0-17.json"
	ownXMSSCache    = "validator_keys/keystore-m_5326_3600_1337_0_0_0-17.xmsscache"
	ownVRFCache     = "validator_keys/keystore-m_5326_3600_1337_0_0_0-17.vrfcache"
	ownHistory      = "validator_keys/signing_protection-m_5326_3600_1337_0_0_0-17.json"
	ownBLSKeystore  = "validator_keys/keystore-m_12381_3600_0_0_0-17.json"
	ownRegistration = "pq_registrations/pq_registration_data-18.json"

	ownProofLeaf = 5
)

// ownKey is a post-quantum key that its owner has built.
type ownKey struct {
	*leanxmss.Built
	seed     *leanxmss.AccountSeed
	keystore []byte
}

func buildOwnKey(letter byte, chainID uint64) (ownKey, error) {
	return buildOwnKeyOfSize(letter, chainID, leanxmss.Size{XMSS: 4, VRF: 5})
}

func buildOwnKeyOfSize(letter byte, chainID uint64, size leanxmss.Size) (k ownKey, err error) {
	k.seed, _ = leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{letter}, leanxmss.SeedLength))
	k.Built, err = leanxmss.Build(context.Background(), k.seed, size, leanxmss.Options{})
	if err != nil {
		return k, err
	}
	password, _ := keystore.NewPassword([]byte("correct horse"))
	encrypted, err := keystore.EncryptPostQuantum(k.seed, k.Key, chainID, nil, password, keystore.PBKDF2, rand.Reader)
	if err != nil {
		return k, err
	}
	k.keystore, err = json.Marshal(encrypted)
	return k, err
}

var sharedOwnKey = sync.OnceValues(func() (ownKey, error) { return buildOwnKey('a', clienttest.ChainID) })

func theOwnKey(t *testing.T) ownKey {
	t.Helper()
	k, err := sharedOwnKey()
	require.NoError(t, err)
	return k
}

func (k ownKey) registration(t *testing.T, pubkey validator.PublicKey, chainID uint64, root leanxmss.VRFRoot) []byte {
	t.Helper()
	signer, err := leanxmss.NewSigner(k.seed, k.Key, k.XMSS)
	require.NoError(t, err)
	proof, err := signer.ProvePossession(chainID, pubkey, ownProofLeaf)
	require.NoError(t, err)
	file := pqfile.Requests{ChainID: chainID, Entries: []pqfile.Request{
		{Pubkey: pubkey, PublicKey: k.Key.PublicKey, VRFRoot: root, Proof: proof},
	}}
	text, err := file.Encode()
	require.NoError(t, err)
	return text
}

func (k ownKey) history(t *testing.T, root byte, entry signinghistory.LeafKey) []byte {
	t.Helper()
	entry.PublicKey = k.Key.PublicKey
	text, err := (&pqfile.KeyFiles{GenesisValidatorsRoot: [32]byte{root}, History: entry}).EncodeHistory()
	require.NoError(t, err)
	return text
}

func usedLeaves(ends ...uint32) (entry signinghistory.LeafKey) {
	for pair := range slices.Chunk(ends, 2) {
		entry.Used = append(entry.Used, signinghistory.LeafRange{First: pair[0], Last: pair[1]})
	}
	return entry
}

// pqFiles maps names to content. A file with nil as its content is absent.
type pqFiles map[string][]byte

// folder writes the key's files for a validator as the deposit CLI does, with some changed.
func (k ownKey) folder(t *testing.T, pubkey validator.PublicKey, changes pqFiles) string {
	t.Helper()
	files := pqFiles{
		ownKeystore: k.keystore, ownXMSSCache: k.XMSS.Bytes(), ownVRFCache: k.VRF.Bytes(),
		ownHistory:      k.history(t, 0, usedLeaves(ownProofLeaf, ownProofLeaf)),
		ownRegistration: k.registration(t, pubkey, clienttest.ChainID, k.Key.VRFRoot),
		"password.txt":  []byte("correct horse"),
	}
	maps.Copy(files, changes)
	dir := t.TempDir()
	for name, content := range files {
		if content != nil {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
	return dir
}

// withPQValidator returns a cluster and a free key that is derived from its seed.
func withPQValidator(t *testing.T, prepare ...func(*clienttest.Cluster)) (*clienttest.Cluster, validator.PublicKey) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	for _, step := range prepare {
		step(cluster)
	}
	cluster.RecordChainID(clienttest.ChainID)
	giveKeys(t, cluster, "web-0", 1)
	require.Zero(t, at(cluster).run(t, "release", "--pod", "web-0", "--pod-uid", "uid").code)
	return cluster, cluster.Key(0).PublicKey()
}

func (s shell) completes(t *testing.T, args ...string) said {
	t.Helper()
	got := s.run(t, args...)
	require.Zero(t, got.code, got.err)
	return got
}

func (s shell) refusesWith(t *testing.T, want string, args ...string) {
	t.Helper()
	got := s.run(t, args...)
	require.NotZero(t, got.code, got.out)
	require.Contains(t, got.err, want)
}

func exportTo(out string, pubkey validator.PublicKey, more ...string) []string {
	return append([]string{"keys", "export", pubkey.String(), "--out", out, "--layout", "lighthouse", "--yes"}, more...)
}

// readExportedKey returns the only post-quantum key of a folder, and its history.
func readExportedKey(t *testing.T, out string) (keystore.PostQuantum, signinghistory.LeafKey) {
	t.Helper()
	files, err := keystore.Find(t.Context(), out, nil)
	require.NoError(t, err)
	require.Len(t, files.PostQuantum, 1)
	require.Len(t, files.Registrations, 1)
	require.Len(t, files.LeafHistories, 1)
	opened, _, err := files.PostQuantum[0].Open(keystore.Password{})
	require.NoError(t, err)
	text, err := os.ReadFile(files.LeafHistories[0].File)
	require.NoError(t, err)
	read := pqfile.KeyFiles{Key: opened.Key}
	require.NoError(t, read.SetHistory(string(text)))
	return opened, read.History
}
