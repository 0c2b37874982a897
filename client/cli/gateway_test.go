package cli

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestPluginKeepsItsCredentialWhileAGatewayAnswers(t *testing.T) {
	t.Parallel()
	for _, status := range []int{200, 302, 307, 400, 401, 403, 404, 421, 500} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			cluster, sh := instantiated(t)
			var outage atomic.Bool
			cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
				if !outage.Load() {
					return false
				}
				w.Header().Set("Content-Type", "text/html")
				w.Header().Set("Location", "https://sign-in.invalid/")
				w.WriteHeader(status)
				_, _ = io.WriteString(w, "<html>no route</html>")
				return true
			}
			first := execCredential(t, sh.do(t, credentialEU))
			outage.Store(true)
			before := len(cluster.Requests())
			kept := execCredential(t, sh.do(t, credentialEU+" --cache-for 1ns"))
			require.Equal(t, first.Status.ClientKeyData, kept.Status.ClientKeyData)
			require.Greater(t, len(cluster.Requests()), before, "the plugin has not asked")

			got := sh.run(t, strings.Fields("credential --project shop --cloud web --ref us")...)
			require.NotZero(t, got.code)
			require.Contains(t, got.err, "something other than Keysteward")
		})
	}
}

func TestPluginDropsItsCredentialIfKeystewardRefuses(t *testing.T) {
	t.Parallel()
	cluster, sh := instantiated(t)
	var revoked atomic.Bool
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		if revoked.Load() {
			clienttest.Problem(w, http.StatusForbidden, "forbidden", "not yours")
		}
		return revoked.Load()
	}
	sh.do(t, credentialEU)
	revoked.Store(true)
	sh.rejects(t, credentialEU+" --cache-for 1ns", ExitFailure, "not yours")
	sh.rejects(t, credentialEU, ExitFailure, "not yours")
}

func TestSizeLimitOfAGatewayIsExplained(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		return true
	}
	at(cluster).rejects(t, "keys list", ExitUnknown, "raise the gateway's limit")
}
