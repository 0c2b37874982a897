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
		tell(w, wire.Overview{Cluster: wire.ClusterFigures{Leader: "a"}, Chain: wire.ChainFigures{StartsAt: time.Now().Add(time.Hour)}})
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
