//go:build integration

package xmsspeer

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/programs"
)

const proofLeaf = 19

func TestKeyOfTheOfficialLibraryIsImportedExportedAndLoadedAgain(t *testing.T) {
	t.Parallel()
	peer, err := Start(t.Context(), programs.Path(t, Tool))
	require.NoError(t, err)
	defer func() { require.NoError(t, peer.Close()) }()
	cluster := clienttest.Start(t, 1)
	cluster.RecordChainID(clienttest.ChainID)
	pubkey := cluster.Key(7).PublicKey()
	cluster.ImportKeys(cluster.Key(7))
	in, out := t.TempDir(), t.TempDir()
	key := writePeersKey(t, peer, in, pubkey)

	run(t, cluster, "keys", "confirm-stopped", pubkey.String())
	run(t, cluster, "keys", "import", in)
	run(t, cluster, "keys", "export", pubkey.String(), "--out", out, "--layout", "lighthouse", "--yes")

	files, err := keystore.Find(t.Context(), out, nil)
	require.NoError(t, err)
	require.Len(t, files.PostQuantum, 1)
	exported, seed, err := files.PostQuantum[0].Open(keystore.Password{})
	require.NoError(t, err)
	require.Equal(t, key, exported.Key)
	secret, err := seed.Bytes()
	require.NoError(t, err)
	for tree, root := range map[leanxmss.Tree][]byte{leanxmss.XMSS: key.PublicKey[:], leanxmss.VRF: key.VRFRoot[:]} {
		cache, err := os.ReadFile(tree.CacheName(files.PostQuantum[0].File))
		require.NoError(t, err)
		_, err = peer.Call(Request{
			Operation: "load", Tree: tree.String(), Seed: TreeSeed(secret, tree), Root: root, Cache: cache[2:],
		})
		require.NoError(t, err)
	}
	signed, err := peer.Call(Request{Operation: "sign", Message: make([]byte, len(leanxmss.Message{})), Index: 20})
	require.NoError(t, err)
	require.True(t, key.PublicKey.Verify(leanxmss.Message{}, (*leanxmss.Signature)(signed.Proof)))
	history, err := os.ReadFile(files.LeafHistories[0].File)
	require.NoError(t, err)
	read := pqfile.KeyFiles{Key: key}
	require.NoError(t, read.SetHistory(string(history)))
	require.True(t, read.History.Used.Contains(proofLeaf))
}

// writePeersKey writes the files of a pruned key as the deposit CLI does, and so without caches.
func writePeersKey(t *testing.T, peer *Peer, dir string, pubkey validator.PublicKey) leanxmss.Key {
	t.Helper()
	secret := make([]byte, leanxmss.SeedLength)
	_, _ = rand.Read(secret)
	t.Logf("account seed %x", secret)
	key := leanxmss.Key{Size: leanxmss.Size{XMSS: 8, VRF: 8}}
	for tree, root := range map[leanxmss.Tree][]byte{leanxmss.XMSS: key.PublicKey[:], leanxmss.VRF: key.VRFRoot[:]} {
		built, err := peer.Call(Request{
			Operation: "build", Tree: tree.String(), Seed: TreeSeed(secret, tree), Levels: 8,
		})
		require.NoError(t, err)
		copy(root, built.Root)
	}
	message := key.PublicKey.PossessionMessage(clienttest.ChainID, pubkey)
	proof, err := peer.Call(Request{Operation: "sign", Message: message[:], Index: proofLeaf})
	require.NoError(t, err)
	write := func(name string, encode func() ([]byte, error)) {
		content, err := encode()
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	write("pq_registration_data-1.json", (&pqfile.Requests{ChainID: clienttest.ChainID, Entries: []pqfile.Request{{
		Pubkey: pubkey, PublicKey: key.PublicKey, VRFRoot: key.VRFRoot, Proof: (*leanxmss.Signature)(proof.Proof),
	}}}).Encode)
	var files pqfile.KeyFiles
	files.History.PublicKey = key.PublicKey
	write("signing_protection-1.json", files.EncodeHistory)
	seed, err := leanxmss.AccountSeedFromBytes(secret)
	require.NoError(t, err)
	password, err := keystore.RandomPassword(rand.Reader)
	require.NoError(t, err)
	encrypted, err := keystore.EncryptPostQuantum(
		seed, key, clienttest.ChainID, nil, password, keystore.PBKDF2, rand.Reader)
	require.NoError(t, err)
	write("keystore-1.json", func() ([]byte, error) { return json.Marshal(encrypted) })
	write("keystore-1.txt", func() ([]byte, error) { return password.Reveal(), nil })
	return key
}

func run(t *testing.T, cluster *clienttest.Cluster, args ...string) {
	t.Helper()
	root := cli.New("test")
	var output bytes.Buffer
	root.SetOut(&output)
	root.SetErr(&output)
	root.SetArgs(append(args, "--server", strings.Join(cluster.URLs(), ","), "--token-file", cluster.TokenFile()))
	require.Zero(t, cli.Run(t.Context(), root), output.String())
}
