package keystore

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// protection is how the file with one key is encrypted.
type protection struct {
	rounds   int
	password string
}

// filesOf returns the paths of the keystore or wallet that has a key, and of its password.
func filesOf(dir string, layout Layout, key Key) (keystore, password string) {
	if layout == Prysm {
		return filepath.Join(dir, prysmAccounts), filepath.Join(dir, prysmPassword)
	}
	return filepath.Join(dir, pathsByLayout[layout].keystorePath(key.publicKey())), filepath.Join(dir,
		pathsByLayout[layout].passwordPath(key.publicKey()))
}

func protectionOf(t *testing.T, dir string, layout Layout, key Key) protection {
	t.Helper()
	keystoreFile, passwordFile := filesOf(dir, layout, key)
	raw, err := os.ReadFile(keystoreFile)
	require.NoError(t, err)
	var file Keystore
	require.NoError(t, json.Unmarshal(raw, &file))
	require.Equal(t, PBKDF2, file.Crypto.KDF.Function, "clients know no function named fast")
	password, err := os.ReadFile(passwordFile)
	require.NoError(t, err)
	return protection{rounds: file.Crypto.KDF.Params.C, password: string(password)}
}

func writeFast(t *testing.T, dir string, layout Layout, keys []Key) {
	t.Helper()
	_, err := Write(t.Context(), dir, layout, keys, Options{KDF: Fast})
	require.NoError(t, err)
	requireHolds(t, dir, keys)
}

func requireFast(t *testing.T, got protection) {
	t.Helper()
	require.Equal(t, 2, got.rounds)
	require.Regexp(t, "^[0-9a-f]{64}$", got.password)
}

func TestFastKeystoresGetANewPassword(t *testing.T) {
	t.Parallel()
	forEachLayout(t, func(t *testing.T, layout Layout) {
		t.Helper()
		dir := t.TempDir()
		keys := testKeys(t, 1)
		writeFast(t, dir, layout, keys)
		first := protectionOf(t, dir, layout, keys[0])
		requireFast(t, first)
		for kdf, want := range map[KDF]bool{Fast: false, PBKDF2: true} {
			other, _, err := Unlike(dir, kdf, Password{})
			require.NoError(t, err)
			require.Equal(t, want, other, kdf)
		}

		_, passwordFile := filesOf(dir, layout, keys[0])
		require.NoError(t, os.WriteFile(passwordFile, []byte("chosen"), 0o600))
		writeFast(t, dir, layout, keys)
		repaired := protectionOf(t, dir, layout, keys[0])
		requireFast(t, repaired)
		require.NotEqual(t, first.password, repaired.password)
	})
}

func TestPasswordInTheFolderNeverGetsFewRounds(t *testing.T) {
	t.Parallel()
	forEachLayout(t, func(t *testing.T, layout Layout) {
		t.Helper()
		dir := t.TempDir()
		keys := testKeys(t, 2)
		chosen, err := NewPassword([]byte("chosen"))
		require.NoError(t, err)
		_, err = Write(t.Context(), dir, layout, keys[:1], Options{Password: chosen})
		require.NoError(t, err)

		writeFast(t, dir, layout, keys)
		require.Equal(t, protection{rounds: 262144, password: "chosen"}, protectionOf(t, dir, layout, keys[0]))
		other, _, err := Unlike(dir, Fast, Password{})
		require.NoError(t, err)
		require.Equal(t, layout != Prysm, other, "one wallet at full strength is not worth replacing")
		if layout == Prysm {
			return
		}
		requireFast(t, protectionOf(t, dir, layout, keys[1]))

		keystoreFile, _ := filesOf(dir, layout, keys[0])
		require.NoError(t, os.Remove(keystoreFile))
		writeFast(t, dir, layout, keys)
		requireFast(t, protectionOf(t, dir, layout, keys[0]))
	})
}

func TestFastIsRefusedForAGivenPassword(t *testing.T) {
	t.Parallel()
	keys := testKeys(t, 1)
	password, err := RandomPassword(rand.Reader)
	require.NoError(t, err)
	options := Options{KDF: Fast, Password: password}
	for _, layout := range Layouts() {
		dir := filepath.Join(t.TempDir(), "keys")
		_, err = Write(t.Context(), dir, layout, keys, options)
		require.ErrorIs(t, err, errFastWithPassword)
		require.NoDirExists(t, dir)
	}
	_, err = EncryptAll(t.Context(), keys, options)
	require.ErrorIs(t, err, errFastWithPassword)
	_, err = Encrypt(keys[0].Secret, password, Fast, "", rand.Reader)
	require.ErrorContains(t, err, "only for the keystores of pods")
}
