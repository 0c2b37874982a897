package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// rights are the permitted callers of a route: roles, limited callers of these roles (namespace
// "default"), and the pod default/web.
type rights struct{ roles, limited, pod string }

// admit reports whether the role may call the route. An auditor may wherever a viewer may, so the
// tables name auditors only for their further rights.
func (r rights) admit(role access.Role) bool {
	asViewer := role == access.RoleAuditor && hasWord(r.roles, "viewer")
	return asViewer || hasWord(r.roles, string(role))
}

const (
	nothing = ""         // denied
	own     = "own"      // access to their own objects
	shown   = "filtered" // the answer contains only their own objects
)

// routeRights repeats the table of routes on purpose: a change must be made in both.
var routeRights = map[string]rights{
	"GET /v1/attention":                             {"admin operator viewer", shown, nothing},
	"GET /v1/health":                                {"admin operator viewer", shown, nothing},
	"GET /v1/epochs":                                {"admin operator viewer", shown, nothing},
	"GET /v1/overview":                              {"admin operator viewer", shown, nothing},
	"GET /v1/activity":                              {"admin operator viewer", shown, nothing},
	"GET /v1/events":                                {"admin operator viewer", shown, nothing},
	"POST /v1/session":                              {"admin operator viewer", shown, nothing},
	"GET /v1/session":                               {"admin operator viewer", shown, shown},
	"DELETE /v1/session":                            {"anyone", nothing, nothing},
	"GET /v1/session/clouds":                        {"people", nothing, nothing},
	"GET /v1/session/command-line":                  {"anyone", nothing, nothing},
	"POST /v1/session/command-line":                 {"anyone", nothing, nothing},
	"GET /v1/session/oidc":                          {"anyone", nothing, nothing},
	"GET /v1/session/oidc/callback":                 {"anyone", nothing, nothing},
	"POST /v1/allocations":                          {"admin operator", own, own},
	"GET /v1/allocations":                           {"admin operator viewer", shown, nothing},
	"GET /v1/allocations/{namespace}/{pod}":         {"admin operator viewer", own, own},
	"DELETE /v1/allocations/{namespace}/{pod}":      {"admin operator", own, own},
	"GET /v1/lost-keys":                             {"admin operator viewer", shown, nothing},
	"DELETE /v1/lost-keys/{pool}/{namespace}/{pod}": {"admin operator", own, nothing},
	"GET /v1/allocations/{namespace}/{pod}/caches/{publicKey}/{tree}": {"admin operator", own, own},

	"POST /v1/allocations/{namespace}/{pod}/lease": {"admin operator", own, own},
	"GET /assignments":                       {"admin operator viewer", shown, nothing},
	"GET /allocations":                       {"admin operator viewer", shown, nothing},
	"GET /v1/keys":                           {"admin operator viewer", shown, nothing},
	"GET /v1/keys/{pubkey}":                  {"admin operator viewer", shown, shown},
	"POST /v1/keys/import":                   {"admin", nothing, nothing},
	"POST /v1/keys/import-history":           {"admin operator", nothing, nothing},
	"POST /v1/keys/export":                   {"admin", nothing, nothing},
	"POST /v1/pq/seeds":                      {"admin", nothing, nothing},
	"PUT /v1/pq/keys/{pubkey}":               {"admin", nothing, nothing},
	"POST /v1/pq/imports":                    {"admin", nothing, nothing},
	"POST /v1/pq/export-previews":            {"admin", nothing, nothing},
	"POST /v1/keys/erase":                    {"admin", nothing, nothing},
	"POST /v1/keys/lookup":                   {"admin operator viewer", shown, nothing},
	"POST /v1/keys/confirm-stopped":          {"admin operator", nothing, nothing},
	"POST /v1/keys/retire":                   {"admin operator", nothing, nothing},
	"POST /v1/keys/unretire":                 {"admin", nothing, nothing},
	"POST /v1/keys/confirm-chain":            {"admin", nothing, nothing},
	"GET /v1/pq/caches":                      {"admin", nothing, nothing},
	"GET /v1/pq/caches/{publicKey}/{tree}":   {"admin", nothing, nothing},
	"PUT /v1/pq/caches/{publicKey}/{tree}":   {"admin", nothing, nothing},
	"POST /v1/pq/missing-caches":             {"admin", nothing, nothing},
	"GET /v1/pq/room":                        {"admin", nothing, nothing},
	"POST /v1/keys/missing-deposits":         {"admin", nothing, nothing},
	"POST /v1/keys/export-history":           {"admin operator", nothing, nothing},
	"POST /v1/keys/{pubkey}/confirm-stopped": {"admin operator", nothing, nothing},
	"GET /v1/keys/{pubkey}/exit":             {"admin operator", nothing, nothing},
	"POST /v1/keys/{pubkey}/exit":            {"admin operator", nothing, nothing},
	"POST /v1/keys/{pubkey}/unretire":        {"admin", nothing, nothing},
	"POST /v1/keys/{pubkey}/retire":          {"admin operator", nothing, nothing},
	"GET /v1/deposits":                       {"admin operator viewer", shown, nothing},
	"GET /v1/stake-changes":                  {"admin operator viewer", shown, nothing},
	"GET /v1/stake-changes/{id}":             {"admin operator viewer", shown, nothing},
	"PUT /v1/stake-changes/{id}":             {"admin", nothing, nothing},
	"POST /v1/pq/requests":                   {"admin", nothing, nothing},
	"POST /v1/keys/preview-compounding":      {"admin operator", nothing, nothing},
	"POST /v1/pq/plans":                      {"admin operator", nothing, nothing},
	"POST /v1/stake-preview":                 {"admin operator", nothing, nothing},
	"GET /v1/deposits/{pubkey}":              {"admin operator viewer", shown, nothing},
	"GET /v1/pq/validators":                  {"admin operator viewer", shown, nothing},
	"POST /v1/pq/refresh":                    {"admin operator", nothing, nothing},
	"POST /v1/deposits/resume":               {"admin operator", nothing, nothing},
	"GET /v1/pools":                          {"admin operator viewer", shown, nothing},
	"GET /v1/pools/{pool}":                   {"admin operator viewer", nothing, nothing},
	"PUT /v1/pools/{pool}":                   {"admin", nothing, nothing},
	"DELETE /v1/pools/{pool}":                {"admin", nothing, nothing},
	"POST /v1/pools/{pool}/offers":           {"admin", nothing, nothing},
	"GET /v1/pools/{pool}/deposit-data":      {"admin", nothing, nothing},
	"POST /v1/pools/{pool}/registrations":    {"admin", nothing, nothing},
	"POST /v1/keys/move":                     {"admin", nothing, nothing},
	"POST /v1/key-checks":                    {"admin operator", nothing, nothing},
	"POST /v1/exit-previews":                 {"admin operator", nothing, nothing},
	"POST /v1/signed-exits":                  {"admin operator", nothing, nothing},
	"POST /v1/exit-requests":                 {"admin operator", nothing, nothing},
	"GET /v1/signing/pauses":                 {"admin operator viewer", shown, nothing},
	"POST /v1/signing/pause":                 {"admin operator", shown, nothing},
	"POST /v1/signing/resume":                {"admin operator", shown, nothing},
	"GET /v1/keys/{pubkey}/events":           {"admin auditor", nothing, nothing},
	"GET /v1/audit":                          {"admin auditor", nothing, nothing},
	"GET /v1/tokens":                         {"admin auditor", nothing, nothing},
	"POST /v1/tokens":                        {"admin", nothing, nothing},
	"POST /v1/tokens/extend":                 {"admin", nothing, nothing},
	"DELETE /v1/tokens/{id}":                 {"admin", nothing, nothing},
	"POST /v1/tokens/{id}/confirm":           {"admin", nothing, nothing},
	"GET /v1/restore":                        {"admin operator viewer", nothing, nothing},
	"POST /v1/restore/confirm":               {"admin", nothing, nothing},
	"GET /v1/seed":                           {"admin", nothing, nothing},
	"PUT /v1/seed":                           {"admin", nothing, nothing},
	"GET /v1/suspensions":                    {"admin operator viewer", nothing, nothing},
	"POST /v1/suspensions":                   {"admin", nothing, nothing},
	"POST /v1/suspensions/lift":              {"admin", nothing, nothing},
	"GET /v1/seal":                           {"admin operator viewer", nothing, nothing},
	"POST /v1/seal/verify":                   {"admin operator", nothing, nothing},
	"POST /v1/seal/rotate":                   {"admin", nothing, nothing},
	"POST /v1/seal/keys":                     {"admin", nothing, nothing},
	"DELETE /v1/seal/keys/{id}":              {"admin", nothing, nothing},
	"GET /v1/cluster":                        {"admin operator viewer", shown, shown},
	"GET /v1/snapshot":                       {"admin", nothing, nothing},
	"PUT /v1/snapshot":                       {"admin", nothing, nothing},
	"POST /v1/backups/{name}/restore":        {"admin", nothing, nothing},
	"GET /v1/backups":                        {"admin operator viewer", nothing, nothing},
	"POST /v1/cluster/members":               {"admin", nothing, nothing},
	"DELETE /v1/cluster/members/{id}":        {"admin", nothing, nothing},
	"POST /v1/cluster/members/{id}/promote":  {"admin", nothing, nothing},
	"PUT /v1/cluster/network":                {"admin", nothing, nothing},
	"POST /v1/cluster/transfer":              {"admin", nothing, nothing},
	"GET /assignments.csv":                   {"admin operator viewer", shown, nothing},
	"GET /ui/{view}":                         {"admin operator viewer", shown, nothing},
	"GET /actions/{action}":                  {"admin operator", shown, nothing},
	"POST /actions/{action}":                 {"admin operator", shown, nothing},
	"GET /sign-in":                           {"anyone", nothing, nothing},
	"POST /sign-in":                          {"anyone", nothing, nothing},
	"GET /sign-in/command-line":              {"people", nothing, nothing},
	"POST /sign-in/command-line":             {"people", nothing, nothing},
	"GET /my-clouds":                         {"people", nothing, nothing},
	"POST /sign-out":                         {"anyone", nothing, nothing},
	"GET /static/{file}":                     {"anyone", nothing, nothing},
	"GET /livez":                             {"anyone", nothing, nothing},
	"GET /readyz":                            {"anyone", nothing, nothing},
	"GET /metrics":                           {"admin operator viewer", nothing, nothing},
	"GET /debug/pprof":                       {"admin", nothing, nothing},
	"GET /debug/pprof/":                      {"admin", nothing, nothing},
	"GET /debug/pprof/{profile}":             {"admin", nothing, nothing},
	"GET /openapi.yaml":                      {"anyone", nothing, nothing},
	"GET /":                                  {"anyone", nothing, nothing},
}

// cloudRights is the same for /v2: roles, and callers of these roles limited to the project
// "mine". Callers limited to namespaces, and pods, have no access.
var cloudRights = func() map[string]rights {
	const (
		read   = "admin operator viewer"
		change = "admin operator"
	)
	all := map[string]rights{
		"POST /v2/projects": {roles: change, limited: own}, "GET /v2/projects": {roles: read, limited: shown},
		"GET /v2/projects/{project}":    {roles: read, limited: own},
		"PUT /v2/projects/{project}":    {roles: change, limited: own},
		"DELETE /v2/projects/{project}": {roles: change, limited: own},
		"POST /v2/cluster-providers":    {roles: change}, "GET /v2/cluster-providers": {roles: read, limited: shown},
		"GET /v2/cluster-providers/{provider}":                           {roles: read, limited: shown},
		"DELETE /v2/cluster-providers/{provider}":                        {roles: change},
		"POST /v2/cluster-providers/{provider}/clusters":                 {roles: change},
		"GET /v2/cluster-providers/{provider}/clusters":                  {roles: read, limited: shown},
		"GET /v2/cluster-providers/{provider}/clusters/{cluster}":        {roles: read, limited: shown},
		"PUT /v2/cluster-providers/{provider}/clusters/{cluster}":        {roles: change},
		"POST /v2/cluster-providers/{provider}/clusters/{cluster}/check": {roles: change},
		"DELETE /v2/cluster-providers/{provider}/clusters/{cluster}":     {roles: change},
	}
	const cloud = "/v2/projects/{project}/logical-clouds/{cloud}"
	for path, name := range map[string]string{
		"/v2/projects/{project}/logical-clouds": "cloud",
		cloud + "/cluster-references":           "reference",
		cloud + "/user-permissions":             "permission",
		cloud + "/cluster-quotas":               "quota",
		cloud + "/kv-pairs":                     "keyValuesName",
	} {
		all["POST "+path] = rights{roles: change, limited: own}
		all["GET "+path] = rights{roles: read, limited: own}
		one := path + "/{" + name + "}"
		all["GET "+one] = rights{roles: read, limited: own}
		all["PUT "+one] = rights{roles: change, limited: own}
		all["DELETE "+one] = rights{roles: change, limited: own}
	}
	for _, action := range []string{"instantiate", "update", "terminate", "rotate-key", "apply", "stop"} {
		all["POST "+cloud+"/"+action] = rights{roles: change, limited: own}
	}
	all["POST /v2/dry-run"] = rights{roles: read, limited: shown}
	all["GET "+cloud+"/termination"] = rights{roles: change, limited: own}
	all["POST /v2/cluster-providers/{provider}/clusters/{cluster}/move-clouds"] = rights{roles: change}
	all["GET "+cloud+"/tokens"] = rights{roles: change + " auditor", limited: own}
	all["POST "+cloud+"/tokens"] = rights{roles: change, limited: own}
	all["DELETE "+cloud+"/tokens/{id}"] = rights{roles: change, limited: own}
	const cluster = "/v2/cluster-providers/{provider}/clusters/{cluster}"
	for one, readers := range map[string]rights{
		"/v2/controllers/{controller}":        {roles: read},
		"/v2/dtc-controllers/{controller}":    {roles: read},
		"/v2/clm-controllers/{controller}":    {roles: read},
		cluster + "/kv-pairs/{keyValuesName}": {roles: read},
		cluster + "/labels/{label}":           {roles: read, limited: shown},
	} {
		list := one[:strings.LastIndex(one, "/")]
		all["GET "+list] = readers
		all["GET "+one] = readers
		all["POST "+list] = rights{roles: change}
		all["PUT "+one] = rights{roles: change}
		all["DELETE "+one] = rights{roles: change}
	}
	all["PUT /v2/cluster-providers/{provider}"] = rights{roles: change}
	all["GET "+cloud+"/status"] = rights{roles: read, limited: own}
	all["GET "+cloud+"/kubeconfig"] = rights{roles: change, limited: own}
	all["GET "+cloud+"/cluster-references/{reference}/kubeconfig"] = rights{roles: change, limited: own}
	return all
}()

// hasWord reports whether a list contains a word.
func hasWord(words, word string) bool { return strings.Contains(" "+words+" ", " "+word+" ") }

// callRoute calls a route about the pod of a namespace.
func (h *harness) callRoute(r httpserver.Route, namespace string, as requestOption) *httptest.ResponseRecorder {
	h.Helper()
	path := strings.NewReplacer(
		"{namespace}", namespace, "{pod}", "web", "{pubkey}", "0x"+strings.Repeat("ab", 48), "{id}", "0123456789abcdef",
		"{project}", namespace, "{profile}", "heap", "{", "", "}", "",
	).Replace(r.Path)
	if r.Path == "/v1/events" {
		path += "?follow=false"
	}
	body := ""
	if r.Path == "/v2/projects" && r.Method == http.MethodPost {
		body = fmt.Sprintf(`{"metadata":{"name":%q}}`, namespace)
	}
	if r.Path == "/v1/allocations" && r.Method == http.MethodPost {
		text, err := json.Marshal(wire.AllocationRequest{Namespace: namespace, Pod: "web", PodUID: "u1", Keys: 1})
		require.NoError(h, err)
		body = string(text)
	}
	h.visits++
	// to stay below the limit of failures per address
	h.remote = fmt.Sprintf("192.0.2.%d:1", h.visits%250)
	return h.do("", r.Method, path, body, as)
}

func TestAuthorizationOfEveryRouteAndCaller(t *testing.T) {
	t.Parallel()
	h := newHarness(t, withPods(map[string]podtoken.Pod{
		"web": {Namespace: "default", Name: "web", UID: "u1"},
	}))
	h.addAuditor()
	require.Len(t, routes(), len(routeRights)+len(cloudRights))
	expired := h.state("expired", access.RoleAdmin, time.Now().Add(-time.Minute))
	revoked := h.state("revoked", access.RoleAdmin, time.Time{})
	h.revoke(revoked)
	strangers := map[string]requestOption{
		"no credentials": func(*http.Request) {},
		"wrong":          withBearer("kst_wrong"),
		"expired":        withBearer(expired),
		"revoked":        withBearer(revoked),
		"a forged pod":   withBearer(podToken("forged")),
	}
	for _, r := range routes() {
		name := r.Method + " " + r.Path
		may, listed := routeRights[name]
		if clouds, under := cloudRights[name]; under {
			may = rights{roles: clouds.roles}
			listed = true
		}
		require.True(t, listed, name)
		for stranger, as := range strangers {
			w := h.callRoute(r, "default", as)
			if may.roles == "anyone" {
				requirePermitted(t, w, name+" as "+stranger)
				continue
			}
			requireProblem(t, w, http.StatusUnauthorized, problem.Unauthenticated, "")
			require.Contains(t, w.Header().Get("WWW-Authenticate"), `Bearer realm="keysteward"`)
		}
		for _, role := range assignableRoles {
			permitted := may.roles == "anyone" || may.admit(role)
			for _, as := range []requestOption{
				withBearer(h.tokens[role]), withBearer(h.state(string(role), role, time.Now().Add(time.Hour))),
				withRoleCertificate(role),
			} {
				requireDecision(t, permitted, h.callRoute(r, "default", as), name+" as "+string(role))
			}
			limited := withBearer(h.state("limited", role, time.Time{}, "default"))
			requireDecision(t, permitted && (may.roles == "anyone" || may.limited != nothing),
				h.callRoute(r, "default", limited), name+" as limited "+string(role))
			requireDecision(t, permitted && (may.roles == "anyone" || may.limited == shown),
				h.callRoute(r, "other", limited), name+" elsewhere as limited "+string(role))
		}
		pod := withBearer(podToken("web"))
		requireDecision(t, may.roles == "anyone" || may.pod != nothing,
			h.callRoute(r, "default", pod), name+" as a pod")
		requireDecision(t, may.roles == "anyone" || may.pod == shown, h.callRoute(r, "other", pod),
			name+" as another pod")
	}
}

func requirePermitted(t *testing.T, w *httptest.ResponseRecorder, what string) {
	t.Helper()
	require.NotContains(t, []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests},
		w.Code, "%s: %s", what, w.Body)
}

func requireDecision(t *testing.T, permitted bool, w *httptest.ResponseRecorder, what string) {
	t.Helper()
	if permitted {
		requirePermitted(t, w, what)
		return
	}
	require.Equal(t, http.StatusForbidden, w.Code, "%s: %s", what, w.Body)
	requireProblem(t, w, http.StatusForbidden, problem.Forbidden, "")
}

func TestAuthorizationHeader(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	good := h.tokens[access.RoleViewer]
	for value, status := range map[string]int{
		"Bearer " + good:                  http.StatusOK,
		"bearer " + good:                  http.StatusOK,
		"Bearer  " + good:                 http.StatusOK,
		"Bearer " + good + "x":            http.StatusUnauthorized,
		"Bearer " + good[:len(good)-1]:    http.StatusUnauthorized,
		"Bearer " + strings.ToUpper(good): http.StatusUnauthorized,
		"Bearer":                          http.StatusUnauthorized,
		"Basic " + good:                   http.StatusUnauthorized,
		good:                              http.StatusUnauthorized,
		"":                                http.StatusUnauthorized,
	} {
		require.Equal(t, status,
			h.do("", http.MethodGet, "/v1/cluster", "", header("Authorization", value)).Code, value)
	}
}

func FuzzAuthorization(f *testing.F) {
	f.Add("Bearer kst_" + strings.Repeat("ab", 32))
	f.Add("Bearer " + podToken("web"))
	f.Add("bearer\t\x00")
	f.Fuzz(func(t *testing.T, value string) {
		h := newHarness(t, withPods(map[string]podtoken.Pod{"web": {Namespace: "default", Name: "web", UID: "u1"}}))
		w := h.do("", http.MethodGet, "/v1/keys", "", func(r *http.Request) {
			r.Header["Authorization"] = []string{value}
		})
		if w.Code != http.StatusUnauthorized { // a pod may not list keys
			require.Equal(t, http.StatusForbidden, w.Code)
			require.Contains(t, value, podToken("web"))
		}
	})
}

func TestAssignmentsCanBePublic(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) { c.Validators.AssignmentsPublic = true })
	for _, path := range []string{"/assignments", "/allocations"} {
		require.Equal(t, http.StatusOK, h.do("", http.MethodGet, path, "").Code)
	}
	require.Equal(t, http.StatusUnauthorized, h.do("", http.MethodGet, "/v1/allocations", "").Code)
}

func TestMetricsWithoutTokenOnLoopbackOnly(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for remote, status := range map[string]int{
		"127.0.0.1:5":     http.StatusOK,
		"[::1]:5":         http.StatusOK,
		"127.0.0.6:5":     http.StatusUnauthorized,
		"127.9.9.9:5":     http.StatusUnauthorized,
		"[::6]:5":         http.StatusUnauthorized,
		"10.0.0.1:5":      http.StatusUnauthorized,
		"[2001:db8::1]:5": http.StatusUnauthorized,
		"":                http.StatusUnauthorized,
	} {
		h.remote = remote
		require.Equal(t, status, h.do("", http.MethodGet, "/metrics", "").Code, remote)
	}
	h.remote = "127.0.0.1:5"
	require.Equal(t, http.StatusUnauthorized,
		h.do("", http.MethodGet, "/metrics", "", header("X-Forwarded-For", "8.8.8.8")).Code,
		"a proxy on the same machine")
	require.Equal(t, http.StatusUnauthorized, h.do("", http.MethodGet, "/v1/cluster", "").Code,
		"loopback gives no other access")
}

func TestDeniedRequestsAreLoggedWithoutToken(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for range 1000 {
		h.do("", http.MethodGet, "/v1/keys", "", header("Authorization", "Bearer kst_guess"))
	}
	h.do(access.RoleViewer, http.MethodGet, "/v1/seed", "")
	lines := strings.Count(h.log.String(), "request denied")
	require.Positive(t, lines)
	require.Less(t, lines, 100, "the log is limited")
	require.NotContains(t, h.log.String(), "kst_", "no token is logged")
}

func TestRouteWithoutRolesIsClosed(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	gate, err := access.NewGate(h.cfg.Access, h.node.View, prometheus.NewRegistry())
	require.NoError(t, err)
	for _, as := range []requestOption{withBearer(h.tokens[access.RoleAdmin]), withRoleCertificate(access.RoleAdmin)} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody)
		require.NoError(t, err)
		as(r)
		_, err = gate.Admit(r, access.Rule{}, false)
		require.ErrorContains(t, err, "forbidden")
	}
	for _, caller := range []access.Caller{
		{Namespaces: []string{"a"}},
		{Projects: []string{"a"}},
		{Pod: &podtoken.Pod{}},
	} {
		require.ErrorContains(t, gate.Permit(caller, access.Object{}), "forbidden",
			"without an object it is about the whole cluster")
	}
}
