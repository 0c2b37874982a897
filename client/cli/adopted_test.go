package cli

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// Adopted keys are shown as such, and confirmed separately from imported ones.
func TestAdoptedKeysAreShownAndConfirmed(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	adopted := cluster.Key(4).PublicKey().String()
	imported := foreignKey(t, 2).PublicKey().String()
	cluster.Adopt(4)
	cluster.ImportKeys(foreignKey(t, 2))
	sh := at(cluster)
	list := sh.run(t, "keys", "list").out
	require.Regexp(t, adopted+` +resting \(adopted\) +4 +1 `, list)
	require.Regexp(t, imported+` +resting \(imported\) +- +2 `, list)
	show := sh.run(t, "keys", "show", adopted).out
	require.Regexp(t, `32000000000 gwei in transaction 0x[0-9a-f]{64}, block 9, before this cluster had the seed`, show)
	require.Contains(t, show, "m/12381/3600/4/0/0")

	got := sh.run(t, "keys", "confirm-stopped", "--all-adopted")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "1 key confirmed")
	require.Equal(t, wire.KeyStateFree, cluster.Imported()[0].State)
	require.Equal(t, wire.KeyStateResting, cluster.Imported()[1].State)
	require.Contains(t, sh.run(t, "keys", "confirm-stopped", "--all-adopted").out, "nothing to do")
	got = sh.run(t, "keys", "confirm-stopped", imported, "--all-adopted")
	require.Equal(t, ExitUsage, got.code)
}

func TestAllAdoptedIsRefusedBeforeGenesis(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Adopt(4)
	var named atomic.Bool
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/confirm-stopped") {
			body, _ := io.ReadAll(r.Body)
			named.Store(bytes.Contains(body, []byte(`"named":true`)))
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		if r.URL.Path != "/v1/overview" {
			return false
		}
		writeAnswer(w, wire.Overview{
			Cluster: wire.ClusterFigures{Leader: "a"},
			Chain:   wire.ChainFigures{StartsAt: time.Now().Add(time.Hour)},
		})
		return true
	}
	sh := at(cluster)
	got := sh.run(t, "keys", "confirm-stopped", "--all-adopted")
	require.Equal(t, ExitFailure, got.code)
	require.Regexp(t, "seed:A-B.*--without-chain-check", got.err)
	require.Equal(t, wire.KeyStateResting, cluster.Imported()[0].State)

	sh.prints(t, "keys confirm-stopped "+cluster.Key(4).PublicKey().String())
	require.True(t, named.Load())
	sh.prints(t, "keys confirm-stopped --all-adopted --without-chain-check")
}
