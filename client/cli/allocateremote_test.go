package cli

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestAllocateToRemoteSigner(t *testing.T) {
	t.Parallel()
	for _, layout := range keyfolder.LayoutNames() {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			dir := filepath.Join(t.TempDir(), "made")
			sh := at(cluster)
			args := allocateArgs(dir, "a", "2", layout, "--remote-signer", "--signer-url", "https://signer:9000/")
			got := sh.run(t, args...)
			require.Zero(t, got.code, got.err)
			require.Equal(t, "pod default/a holds 2 keys, fence 1 with the remote signer; "+dir+
				" has the configuration for "+layout+"\n", got.out)
			require.Equal(t, layout == "lodestar",
				strings.Contains(got.err, "warning: with a fixed list of keys"), got.err)
			require.True(t, cluster.Allocation("default", "a").RemoteSigner)
			before := files(t, dir)
			text := strings.Join(slices.Collect(maps.Values(before)), "")
			require.Contains(t, text, cluster.Key(0).PublicKey().String())
			require.Contains(t, text, cluster.Key(1).PublicKey().String())
			require.Contains(t, text, "https://signer:9000")
			require.NotContains(t, text, "https://signer:9000/")

			require.Zero(t, sh.run(t, args...).code)
			require.Equal(t, before, files(t, dir))

			got = sh.run(t, allocateArgs(t.TempDir(), "a", "2", layout,
				"--pod-uid", cluster.Allocation("default", "a").PodUID)...)
			require.Equal(t, 1, got.code)
			require.Contains(t, got.err, "custody-fixed")
		})
	}
}

func TestRemoteSignerNeedsFolderWithoutKeystores(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := t.TempDir()
	sh := at(cluster)
	require.Zero(t, sh.run(t, allocateArgs(dir, "a", "1", "lighthouse")...).code)
	got := sh.run(t, allocateArgs(dir, "a", "1", "lighthouse", "--remote-signer", "--pod-uid", "next")...)
	require.Equal(t, 1, got.code)
	require.Contains(t, got.err, "must NOT sign any more")
	require.Nil(t, cluster.Allocation("default", "next"))
}

func TestRemoteSignerFlags(t *testing.T) {
	t.Parallel()
	sh := at(clienttest.Start(t, 1))
	for want, args := range map[string][]string{
		"only with Dirk":        allocateArgs("x", "a", "1", "vouch", "--remote-signer"),
		"--kdf applies only to": allocateArgs("x", "a", "1", "teku", "--remote-signer", "--kdf", "scrypt"),
		"needs --remote-signer": allocateArgs("x", "a", "1", "teku", "--signer-url", "http://a"),
		"expected http://": allocateArgs("x", "a", "1", "teku", "--remote-signer",
			"--signer-url", "127.0.0.1:9000"),
	} {
		got := sh.run(t, args...)
		require.Equal(t, 2, got.code, want)
		require.Contains(t, got.err, want)
	}
}
