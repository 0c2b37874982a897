//go:build integration

package scenarios

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// createAllSecrets bootstraps the cluster and creates secrets of every kind.
func (r *secretSearch) createAllSecrets() {
	t := r.t
	t.Helper()
	passphrase := r.writeSecret("passphrase", "passphrase of the cluster", randomHex())
	next := r.writeSecret("next-kek", "next key-encryption key", randomHex())
	require.NoError(t, r.StartNodes(t.Context()))
	for _, port := range r.ports() {
		sendMarker(t, port, marker(port))
	}
	r.initSeedFromMnemonic()
	r.add(secretsOf(t, r.Path())...)
	r.add(secretBytes("next key-encryption key", decodeHex(t, next)))
	require.NotEmpty(t, passphrase)
	r.addTLSKeys()
	r.allocate("searched-0")
	r.allocate("searched-1", "--password-file", r.Path("keystore-password"), "--kem", "x25519")
	r.createTokens()
	r.importKeys()
	r.createClouds()
	r.replaceSealKeys()
	r.requireSameKubeconfig()
	r.allocateWithKnownRecipient()
}

func decodeHex(t require.TestingT, text string) []byte {
	raw, err := hex.DecodeString(text)
	require.NoError(t, err)
	return raw
}

// writeSecret writes a text to a file and adds it to the secrets to search for.
func (r *secretSearch) writeSecret(file, name, text string) string {
	r.t.Helper()
	require.NoError(r.t, os.WriteFile(r.Path(file), []byte(text+"\n"), 0o600))
	r.add(secretText(name, text))
	return text
}

// initSeedFromMnemonic initializes the seed from a mnemonic with a passphrase.
func (r *secretSearch) initSeedFromMnemonic() {
	t := r.t
	t.Helper()
	mnemonic, err := validator.NewMnemonic([32]byte(decodeHex(t, randomHex())))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(r.MnemonicFile(), []byte(mnemonic.Reveal()+"\n"), 0o600))
	passphrase := r.writeSecret("bip39", "passphrase of the words", randomHex())
	r.writeSecret("keystore-password", "password of keystores", randomHex())
	seed := mnemonic.Seed(passphrase).Bytes()
	r.add(secretBytes("seed in use", seed))
	r.mustRun("init", "--mnemonic-file", r.MnemonicFile(), "--mnemonic-passphrase-file", r.Path("bip39"), "--yes")
	require.NoError(t, r.InitSeed(t.Context()))
}

// allocate allocates keys to a pod through a follower. It can be repeated.
func (r *secretSearch) allocate(pod string, flags ...string) {
	t := r.t
	t.Helper()
	out := r.Path("pods", pod)
	follower := r.API((r.leaderIndex() + 1) % 3)
	args := append([]string{
		"allocate", "--server", follower, "--token-file", r.OperatorToken(), "--pod", pod,
		"--keys", "2", "--out", out, "--layout", "teku",
	}, "--ca-file", r.CA())
	output, err := r.runArgs(append(args, flags...))
	require.NoError(t, err, output)
	_, keys := readPod(t, out, 2)
	for _, key := range keys {
		r.add(secretBytes("validator key", key))
	}
	require.NoError(t, filepath.WalkDir(out, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".txt") {
			r.add(secretText("password of a keystore", readText(t, path)))
		}
		return err
	}))
}

// importKeys imports keystores of other validators, first with a wrong password.
func (r *secretSearch) importKeys() {
	t := r.t
	t.Helper()
	text := decodeHex(t, randomHex())
	seed, err := validator.SeedFromBytes(append(text, text...))
	require.NoError(t, err)
	password, err := keystore.NewPassword([]byte(r.writeSecret("brought-password",
		"password of brought keystores", randomHex())))
	require.NoError(t, err)
	var keys []keystore.Key
	for i := range uint64(2) {
		key, err := seed.SigningKey(i)
		require.NoError(t, err)
		r.add(secretBytes("imported key", key.Bytes()))
		keys = append(keys, keystore.Key{Secret: key, Path: validator.SigningPath(i)})
	}
	folder := r.Path("brought")
	_, err = keystore.Write(t.Context(), folder, keystore.Teku, keys, keystore.Options{Password: password})
	require.NoError(t, err)
	r.writeSecret("wrong-password", "wrong password", randomHex())
	out, err := r.run("keys", "import", folder, "--password-file", r.Path("wrong-password"))
	require.Error(t, err, out)
	require.Contains(t, r.mustRun("keys", "import", folder), "imported 2")
}

// addTLSKeys adds the private keys of CAs and nodes.
func (r *secretSearch) addTLSKeys() {
	t := r.t
	t.Helper()
	files, err := filepath.Glob(filepath.Join(r.Path("tls"), "*", "*.key"))
	require.NoError(t, err)
	more, err := filepath.Glob(filepath.Join(r.Path("tls"), "nodes", "*", "*.key"))
	require.NoError(t, err)
	require.Len(t, append(files, more...), 2+2*3)
	for _, path := range append(files, more...) {
		text := readText(t, path)
		block, _ := pem.Decode([]byte(text))
		require.NotNil(t, block, path)
		parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		require.NoError(t, err, path)
		key, ok := parsed.(*ecdsa.PrivateKey)
		require.True(t, ok, path)
		scalar, err := key.Bytes()
		require.NoError(t, err)
		name := "private key " + filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path)
		// The second line of the PEM text has most of the private part.
		r.add(secretBytes(name, scalar), secret{name + " as PEM", [][]byte{[]byte(strings.Split(text, "\n")[2])}})
	}
}

// replaceSealKeys replaces the key-encryption key and the data key.
func (r *secretSearch) replaceSealKeys() {
	t := r.t
	t.Helper()
	var status sealStatus
	require.Eventually(t, func() bool { // every node has announced its keys
		status = r.sealStatus(t)
		for _, key := range status.Keys {
			if len(key.Nodes) != 3 || !key.Wraps {
				return false
			}
		}
		return len(status.Keys) == 3
	}, patience, 50*time.Millisecond, "%+v", &status)
	r.mustRun("seal", "verify")
	r.mustRun("seal", "rotate")
	var nodes []struct {
		Keys []wire.SealVerified `json:"keys"`
	}
	require.NoError(t, json.Unmarshal([]byte(r.mustRun("seal", "verify", "-o", "json")), &nodes))
	r.mustRun("seal", "remove", nodes[0].Keys[0].ID) // the key in the first --seal flag
	require.Eventually(t, func() bool {              // all secrets are re-encrypted
		status = r.sealStatus(t)
		return len(status.Terms) == 1 && status.Terms[0].Term == status.CurrentTerm
	}, patience, 50*time.Millisecond, "%+v", &status)
}

// allocateWithKnownRecipient requests keys with an HPKE key pair that the test knows.
func (r *secretSearch) allocateWithKnownRecipient() {
	t := r.t
	t.Helper()
	for _, kem := range []wire.RecipientKem{wire.KEMX25519, wire.KEMMLKEM768X25519} {
		private, recipient, err := wire.NewRecipient(kem)
		require.NoError(t, err)
		raw, err := private.Bytes()
		require.NoError(t, err)
		r.add(secretBytes("private key of HPKE", raw))
		c, err := r.NewClient(r.OperatorToken(), r.APIs()...)
		require.NoError(t, err)
		defer c.Close()
		uid := readText(t, r.Path("pods", "searched-0", ".keysteward-pod-uid"))
		a, _, err := c.Allocate(t.Context(), wire.AllocationRequest{
			Namespace: "default", Pod: "searched-0", PodUID: strings.Fields(uid)[0], Keys: 2, Recipient: recipient,
		}, 0)
		require.NoError(t, err)
		plaintext, err := a.Secrets.Open(private, wire.AllocationInfo(a.ClusterID, a.Namespace, a.Pod, a.PodUID))
		require.NoError(t, err)
		r.add(secretBytes("plaintext of HPKE", plaintext[len(plaintext)-60:]))
	}
}

// createTokens creates access tokens in the cluster state, and uses one.
func (r *secretSearch) createTokens() {
	t := r.t
	t.Helper()
	path := r.Path("made-token")
	r.mustRun("tokens", "create", "searcher", "--role", "viewer", "--out", path)
	r.addToken("token of the state", readText(t, path))
	// This command prints the token for its owner, so its output is not searched.
	shown, err := r.keysteward(t, "tokens", "create", "shown", "--role", "viewer", "--quiet")
	require.NoError(t, err, shown)
	r.addToken("token that was shown", strings.TrimSpace(shown))
	out, err := r.runArgs(r.ClientArgs(path, "keys", "list"))
	require.NoError(t, err, out)
	r.mustRun("tokens", "list")
}

// addToken adds a token and its random part to the secrets to search for.
func (r *secretSearch) addToken(name, token string) {
	r.t.Helper()
	random := decodeHex(r.t, token[len(token)-64:])
	r.add(secretText(name, token), secretBytes(name, random))
}
