package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnretireReturnsAKeyWithoutItsKeystore(t *testing.T) {
	t.Parallel()
	cluster, exported, _ := withExportedKey(t)
	cluster.ImportKeys(foreignKey(t, 2))
	key := foreignKey(t, 2).PublicKey().String()
	sh := at(cluster)
	sh.prints(t, "keys retire --force --reason mistake "+key)
	require.Contains(t, sh.prints(t, "keys show "+key), "keysteward keys unretire")
	require.NotContains(t, sh.prints(t, "keys show "+exported), "keysteward keys unretire")

	got := sh.run(t, "keys", "unretire", key, exported)
	require.Equal(t, ExitFailure, got.code)
	require.Regexp(t, key+" is in quarantine .*keys confirm-stopped", got.out)
	require.Regexp(t, "1 of 2 keys done: .*was exported", got.err)

	sh.prints(t, "keys confirm-stopped --all-imported --without-deposit")
	require.Equal(t, key+" is not retired\n", sh.prints(t, "keys unretire "+key))
	require.Contains(t, sh.prints(t, "keys show "+key), "Retirement undone")
	sh.prints(t, "keys export --yes --layout teku --out "+t.TempDir()+" "+key)
}
