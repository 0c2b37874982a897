package remotekeys

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func put(t *testing.T, dir, name, text string) {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

// importedByNimbus returns the file that Nimbus 26.3.1 wrote for a key from its keymanager API.
func importedByNimbus(key validator.PublicKey, url string) string {
	return fmt.Sprintf(
		`{"version":2,"pubkey":"%s","remotes":[{"url":%q,"id":0,"pubkey":"%x"}],"threshold":0,"type":"web3signer"}`,
		key, url, key[:])
}

func TestNimbusOwnFileChangesOnlyWithTheURL(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keys := []validator.PublicKey{key(1)}
	name := nimbusPath(key(1))
	put(t, dir, name, importedByNimbus(key(1), signer))
	require.NoError(t, Write(dir, keystore.Nimbus, signer, keys))
	require.Equal(t, importedByNimbus(key(1), signer), read(t, dir, name))
	require.NoError(t, Write(dir, keystore.Nimbus, "https://other", keys))
	require.Equal(t, importedByNimbus(key(1), "https://other"), strings.Join(strings.Fields(read(t, dir, name)), ""))
}

// Kubernetes gives the group access to all files of a volume, and Nimbus ignores such a file.
func TestModeOfAnUnchangedFileIsCorrected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, nimbusPath(key(1)))
	put(t, dir, nimbusPath(key(1)), importedByNimbus(key(1), signer))
	require.NoError(t, os.Chmod(path, 0o660))
	require.NoError(t, Write(dir, keystore.Nimbus, signer, []validator.PublicKey{key(1)}))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
}

func TestNimbusFileWithOtherSignersIsRefused(t *testing.T) {
	t.Parallel()
	own := importedByNimbus(key(1), signer)
	for want, text := range map[string]string{
		"lists 2 signers":    strings.Replace(own, "[", `[{"url":"http://other"},`, 1),
		"signs with the key": importedByNimbus(key(2), signer),
		`the field "url"`:    strings.Replace(own, `"url"`, `"uri"`, 1),
		`the field "remote"`: strings.Replace(own, `"remotes"`, `"signers"`, 1),
	} {
		dir := t.TempDir()
		put(t, dir, nimbusPath(key(1)), text)
		require.ErrorContains(t, Write(dir, keystore.Nimbus, signer, []validator.PublicKey{key(1)}), want)
		require.Equal(t, text, read(t, dir, nimbusPath(key(1))))
	}
}
