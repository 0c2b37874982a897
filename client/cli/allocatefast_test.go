package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestAllocateWritesKeystoresThatLoadAtOnce(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	dir := t.TempDir()
	for range 2 {
		got := sh.run(t, allocateArgs(dir, "a", "1", "teku", "--kdf", "fast")...)
		require.Zero(t, got.code, got.err)
		require.NotContains(t, got.err, "keep their")
	}
	found := files(t, dir)
	key := cluster.Key(0).PublicKey().String()
	require.Contains(t, found["/"+key+".json"], `"c": 2,`)
	require.Regexp(t, "^[0-9a-f]{64}$", found["/"+key+".txt"])
	require.Zero(t, sh.run(t, "keys", "check", dir).code)
}

func TestChosenPasswordIsNeverFast(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := filepath.Join(t.TempDir(), "keys")
	password := writeFile(t, "chosen")
	allocate := func(flags ...string) []string { return allocateArgs(dir, "a", "1", "teku", flags...) }
	export := []string{"keys", "export", cluster.Key(0).PublicKey().String(), "--out", dir, "--layout", "teku", "--yes"}
	for _, test := range []struct {
		args            []string
		variable, value string
		says            string
	}{
		{args: allocate("--kdf", "fast", "--password-file", password), says: "remove --password-file"},
		{allocate("--kdf", "fast"), "KEYSTEWARD_PASSWORD_FILE", password, "remove KEYSTEWARD_PASSWORD_FILE"},
		{allocate("--password-file", password), "KEYSTEWARD_KDF", "fast", "remove --password-file"},
		{export, "KEYSTEWARD_KDF", "fast", "only for the keystores of pods"},
	} {
		sh := at(cluster)
		if test.variable != "" {
			sh.env[test.variable] = test.value
		}
		got := sh.run(t, test.args...)
		require.Equal(t, ExitUsage, got.code, got.err)
		require.Contains(t, got.err, test.says)
		require.NoDirExists(t, dir)
	}
}
