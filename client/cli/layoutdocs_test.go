package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
)

func TestDocumentedClientFlagsNameWhatAllocateWrites(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/validators/fixed-keys.md")
	require.NoError(t, err)
	cluster := clienttest.Start(t, 1)
	for _, layout := range keystore.Layouts() {
		row := regexp.MustCompile("(?m)^\\| `" + string(layout) + "` \\|.* import .*").Find(page)
		paths := regexp.MustCompile(`[=:]keys([/\w-]*)`).FindAllSubmatch(row, -1)
		require.NotEmpty(t, paths, "no flags for %s", layout)
		out := filepath.Join(t.TempDir(), "keys")
		got := at(cluster).run(t, allocateArgs(out, string(layout), "1", string(layout),
			"--slashing-protection", out+".json")...)
		require.Zero(t, got.code, got.err)
		for _, path := range paths {
			_, err := os.Stat(out + string(path[1]))
			require.NoError(t, err, layout)
		}
	}
}

// Prysm v7.1.6 imports into DATADIR/validator-client-data/validator-client-data, and reads one
// level above.
func TestPrysmReadsWhatItImports(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	data := filepath.Join(out, keystore.PrysmData)
	require.NoError(t, os.Mkdir(data, 0o700), "as a volume")
	sh := at(clienttest.Start(t, 1))
	args := allocateArgs(out, "a", "1", "prysm", "--slashing-protection", filepath.Join(out, "protection.json"))
	read := filepath.Join(data, "validator-client-data")
	imported := filepath.Join(read, "validator-client-data")
	for _, name := range []string{"first", "second"} {
		got := sh.run(t, args...)
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.out, "--datadir="+data+" --enable-minimal-slashing-protection")
		require.NoError(t, os.WriteFile(filepath.Join(imported, name), nil, 0o600))
		require.FileExists(t, filepath.Join(read, name))
		require.FileExists(t, filepath.Join(read, "first"))
	}
	require.Zero(t, sh.run(t, "keys", "check", out).code)

	require.NoError(t, os.Remove(imported))
	require.NoError(t, os.Mkdir(imported, 0o700))
	require.Contains(t, sh.run(t, args...).err, "Prysm would ignore the imported slashing protection")
	require.NoError(t, os.WriteFile(filepath.Join(data, "validator.db"), nil, 0o600))
	require.Contains(t, sh.run(t, args...).err, "database in the complete format")
}

func TestSlashingProtectionMustBeAFile(t *testing.T) {
	t.Parallel()
	got := at(clienttest.Start(t, 1)).run(t,
		allocateArgs(t.TempDir(), "a", "1", "teku", "--slashing-protection", t.TempDir())...)
	require.Equal(t, ExitUsage, got.code, got.err)
	require.Contains(t, got.err, "not a regular file")
}
