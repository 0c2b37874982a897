package servertest

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
)

// sessionChanges repeats on purpose all routes besides GET that a browser session may use.
func sessionChanges() []string {
	const (
		cloud   = "/v2/projects/{project}/logical-clouds/{cloud}"
		cluster = "/v2/cluster-providers/{provider}/clusters/{cluster}"
	)
	list := []string{
		"POST /v1/session", "DELETE /v1/session", "POST /sign-in", "POST /sign-out", "POST /actions/{action}",
		"POST /v1/session/command-line", "POST /sign-in/command-line",
		"POST /v1/key-checks", "POST /v1/keys/lookup",
		"POST /v1/exit-previews", "POST /v1/stake-preview", "POST /v1/keys/preview-compounding",
		"POST /v1/keys/missing-deposits", "POST /v1/keys/export-history",
		"DELETE /v1/allocations/{namespace}/{pod}", "POST /v1/allocations/{namespace}/{pod}/lease",
		"POST /v1/keys/{pubkey}/confirm-stopped", "POST /v1/keys/{pubkey}/retire",
		"POST /v1/signing/pause", "POST /v1/signing/resume", "POST /v1/deposits/resume", "POST /v1/restore/confirm",
		"POST /v1/seal/verify", "POST /v1/seal/rotate", "POST /v1/cluster/transfer",
		"DELETE /v1/tokens/{id}", "DELETE " + cloud + "/tokens/{id}", "POST " + cluster + "/check",
	}
	for _, action := range []string{"instantiate", "update", "terminate", "rotate-key", "apply", "stop"} {
		list = append(list, "POST "+cloud+"/"+action)
	}
	for _, object := range []string{
		"/v2/projects/{project}", cloud + "/cluster-quotas/{quota}", cloud + "/kv-pairs/{keyValuesName}",
		cluster + "/kv-pairs/{keyValuesName}", cluster + "/labels/{label}",
		"/v2/controllers/{controller}", "/v2/dtc-controllers/{controller}", "/v2/clm-controllers/{controller}",
	} {
		collection := object[:strings.LastIndex(object, "/")]
		list = append(list, "POST "+collection, "PUT "+object, "DELETE "+object)
	}
	return list
}

func TestEveryRouteInSession(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	session := h.signIn(withBearer(h.tokens[access.RoleAdmin]))
	secretReads := []string{
		"/v1/snapshot", "/v1/pools/{pool}/deposit-data", "/v1/allocations/{namespace}/{pod}/caches/{publicKey}/{tree}",
	}
	for _, r := range routes() {
		name := r.Method + " " + r.Path
		allowed := slices.Contains(sessionChanges(), name)
		if r.Method == http.MethodGet {
			allowed = !slices.Contains(secretReads, r.Path)
		}
		before := h.deniedCount("session")
		h.callRoute(r, "default", session)
		require.Equal(t, !allowed, h.deniedCount("session") > before, "whether %s denies a session", name)
	}
}

func TestRouteMustDeclareSessions(t *testing.T) {
	t.Parallel()
	h := newHarness(t, sharedKey)
	answer := func(*httpserver.Call) (httpserver.Answer, error) { return httpserver.OK("done"), nil }
	undeclared := []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, "/new", httpserver.Access{Rule: access.Admins},
			httpserver.LocalState, answer),
	}
	require.ErrorContains(t, httpserver.CheckRoutes(undeclared), "GET /new")

	h.cfg.HTTP.Registry = prometheus.NewRegistry()
	gate, err := access.NewGate(h.cfg.Access, h.node.View, h.cfg.HTTP.Registry)
	require.NoError(t, err)
	unchecked, err := httpserver.New(h.cfg.HTTP, gate, undeclared)
	require.NoError(t, err)
	token := withBearer(h.tokens[access.RoleAdmin])
	for status, as := range map[int]requestOption{http.StatusOK: token, http.StatusForbidden: h.signIn(token)} {
		for _, method := range []string{http.MethodGet, http.MethodHead} {
			r := httptest.NewRequest(method, "/new", nil)
			as(r)
			w := httptest.NewRecorder()
			unchecked.Handler().ServeHTTP(w, r)
			require.Equal(t, status, w.Code, method)
		}
	}
}
