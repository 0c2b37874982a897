package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestAllocateReportsLostKeysUntilTheyAreCleared(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	allocate := allocateArgs(t.TempDir(), "a", "2", "teku")
	require.Zero(t, sh.run(t, allocate...).code)
	sh.prints(t, "keys retire --force --reason x "+cluster.Key(0).PublicKey().String())

	got := sh.run(t, allocate...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "holds 1 key")
	require.Contains(t, got.err, "1 lost key subtracted from --keys")

	sh.prints(t, "keys retire --force --reason x "+cluster.Key(1).PublicKey().String())
	got = sh.run(t, allocate...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "keysteward keys clear-lost default/a")
	require.Contains(t, sh.prints(t, "describe pod a"), "2 lost keys subtracted")

	require.Contains(t, sh.prints(t, "keys clear-lost default/a --pool default"), "gets 2 keys more")
	require.Contains(t, sh.prints(t, "keys clear-lost a"), "nothing to do")
	require.Contains(t, sh.run(t, allocate...).out, "holds 2 keys")
}
