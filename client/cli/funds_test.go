package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestPoolShortExitCode(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPost && refuse(http.StatusConflict, "pool-short", "pod default/p lacks 2 keys, the pool has 1")(node, w, r)
	}
	dir := t.TempDir()
	got := at(cluster).run(t, allocateArgs(dir, "p", "2", "teku")...)
	require.Equal(t, ExitPoolShort, got.code, got.err)
	require.Contains(t, got.err, "lacks 2 keys, the pool has 1")
	require.Empty(t, got.out)
	require.Empty(t, files(t, dir), "nothing was assigned")
}
