package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestEraseAdvisesWaitingForARetiredKey(t *testing.T) {
	t.Parallel()
	cluster, key, folder := withExportedKey(t)
	sh := at(cluster)
	sh.prints(t, "keys import "+folder)
	sh.prints(t, "keys retire --force --reason left "+key)
	for _, args := range [][]string{{}, {"--yes"}} {
		got := sh.run(t, append([]string{"keys", "erase", "--keystores-opened", key}, args...)...)
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Contains(t, got.err, "do not exit a validator that its owner still runs")
		require.NotContains(t, got.err, "export it")
	}
}

func TestEraseSaysWhetherAFailureMayHaveErased(t *testing.T) {
	t.Parallel()
	for problemType, want := range map[string]string{
		"restore-unconfirmed": "nothing was erased",
		"outcome-unknown":     "may be erased already",
	} {
		t.Run(problemType, func(t *testing.T) {
			t.Parallel()
			cluster, key, _ := withExportedKey(t)
			cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/v1/keys/erase" {
					return false
				}
				w.Header().Set("Retry-After", "60") // The command gives up at once.
				clienttest.Problem(w, http.StatusServiceUnavailable, problemType, "not now")
				return true
			}
			got := at(cluster).run(t, "keys", "erase", "--yes", "--keystores-opened", "--timeout", "30s", key)
			require.NotZero(t, got.code)
			require.Contains(t, got.err, want)
		})
	}
}
