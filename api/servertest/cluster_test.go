package servertest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

func TestClusterShowsItsMembers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c := read[wire.Cluster](t, h.get("/v1/cluster"))
	require.Equal(t, wire.Cluster{
		ClusterID: "cluster-1", Leader: "node-a", Term: apitest.Term, FailureTolerance: 1,
		Nodes: []wire.Node{
			{ID: "node-a", API: "https://a.example:7400", Raft: "a:7500", Voter: true, Role: wire.NodeRoleVoter},
			{
				ID:    "node-b",
				API:   "https://b.example:7400",
				Raft:  "b:7500",
				Voter: true,
				Role:  wire.NodeRoleVoter,
				Lag:   3,
			},
			{ID: "node-c", Raft: "c:7500", Voter: true, Role: wire.NodeRoleVoter, Lag: -1},
		},
	}, c)
}

// A non-voting member is shown with the reason.
func TestClusterShowsNonVotingMembers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.status.Peers[1].Voter = false
	for lag, want := range map[int64]string{
		-1:                       "progress unknown on this node",
		0:                        "ready to vote",
		node.MaxPromotionLag + 1: "catching up: 65 log entries behind",
	} {
		h.node.status.Peers[1].Lag = lag
		n := read[wire.Cluster](t, h.get("/v1/cluster")).Nodes[1]
		require.Equal(t, wire.NodeRoleNonvoter, n.Role)
		require.False(t, n.Voter)
		require.Equal(t, want, n.Waiting)
	}
	h.node.status.Peers[1].Silent = true
	require.Equal(t, "does not answer", read[wire.Cluster](t, h.get("/v1/cluster")).Nodes[1].Waiting)
}

// A node reports the progress of its deposit index.
func TestClusterShowsDepositIndex(t *testing.T) {
	t.Parallel()
	events := wire.DepositEvents{
		NextBlock: 7,
		Head:      9,
		Events:    3,
		Waiting:   wire.Reason{Code: "event-index-failed", Detail: "no space"},
	}
	h := newHarness(t, func(c *api.Config) { c.Operation.DepositEvents = func() wire.DepositEvents { return events } })
	h.node.becomeFollower("node-b", "https://b.example:7400")
	nodes := read[wire.Cluster](t, h.get("/v1/cluster")).Nodes
	require.Equal(t, events, nodes[0].DepositEvents)
	require.Empty(t, nodes[1].DepositEvents)
}

func TestClusterShowsFullDisksAndAges(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.status.Peers[1].Heard = time.Now().Add(-time.Hour)
	h.node.status.Peers[1].LowDisk = true
	n := read[wire.Cluster](t, h.get("/v1/cluster")).Nodes[1]
	require.True(t, n.LowDisk)
	require.InEpsilon(t, time.Hour.Milliseconds(), n.AgeMs, 0.1)
}

func TestClusterShowsDepositSettings(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.status.Peers[1].DepositSettings = "amount-gwei=1"
	nodes := read[wire.Cluster](t, h.get("/v1/cluster")).Nodes
	require.Equal(t, "amount-gwei=1", nodes[1].Terms)
	require.Empty(t, nodes[0].Terms)
}

// The failure tolerance does not count unreachable members, neither in the answer nor in the
// metric.
func TestFailureToleranceIgnoresUnreachableMembers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.status.Peers[2].Silent = true
	require.Zero(t, read[wire.Cluster](t, h.get("/v1/cluster")).FailureTolerance)
	require.Contains(t, h.get("/metrics").Body.String(), "\nkeysteward_failure_tolerance 0\n")
}

func TestNoLeaderWithoutSession(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.becomeFollower("", "")
	h.node.status.ElectedID = "node-a"
	require.Empty(t, read[wire.Cluster](t, h.get("/v1/cluster")).Leader)
	p := requireProblem(t, h.get("/v1/keys"), 503, problem.NoLeader, "")
	require.Contains(t, p.Detail, "node node-a was elected but is not acting as the leader")
}

// Load balancers use HEAD: same status and headers as GET, no body.
func TestHeadAnswersLikeGet(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	h.change(func(c *api.Config) { c.Validators.Beacon = &fakeBeacon{validator: activeValidator()} })
	a := h.assignKeys("web-0", "uid-1", 1)
	h.withCloud()
	h.createAsAdmin(cloudUnderTest+"/kv-pairs", `{"metadata":{"name":"kv"},"spec":{"kv":[{"a":1}]}}`)
	h.withObjectsOfEMCO()
	h.ready()
	served := httptest.NewServer(h.server.Handler())
	defer served.Close()
	ask := func(method, path string) (status int, sent http.Header) {
		r, err := http.NewRequestWithContext(t.Context(), method, served.URL+path, http.NoBody)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+h.tokens[access.RoleAdmin])
		resp, err := served.Client().Transport.RoundTrip(r)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, method == http.MethodHead, len(body) == 0 && resp.StatusCode != http.StatusFound, path)
		return resp.StatusCode, resp.Header
	}
	fill := strings.NewReplacer(
		"/v1/events",
		"/v1/events?follow=false", "{view}", "overview", "{action}", "release?object=default/web-0",
		"{namespace}", "default", "{pod}", "web-0", "{pubkey}", a.Keys[0], "{profile}", "heap",
		"{project}", "p", "{cloud}", "c", "{reference}", "r1", "{provider}", "cp", "{cluster}",
		"one", "{permission}", "view",
		"{quota}", "q", "{keyValuesName}", "kv", "{label}", "edge", "{controller}", "rsync", "{pool}", "default")
	for _, r := range routes() {
		// These routes have tests of their own.
		if r.Method != http.MethodGet || slices.Contains([]string{"/", "/v1/snapshot", "/debug/pprof"}, r.Path) ||
			strings.HasPrefix(r.Path, "/v1/session/") || routeRights["GET "+r.Path].roles == "people" ||
			r.Path == "/static/{file}" || r.Path == "/v1/stake-changes/{id}" || r.Path == "/v1/pq/room" ||
			strings.HasSuffix(r.Path, "/deposit-data") || strings.HasSuffix(r.Path, "/{tree}") {
			continue
		}
		status, want := ask(http.MethodGet, fill.Replace(r.Path))
		require.Equal(t, http.StatusOK, status, r.Path)
		disclosed := h.node.proposals()
		status, got := ask(http.MethodHead, fill.Replace(r.Path))
		require.Equal(t, disclosed, h.node.proposals(), "%s: what is not sent is not disclosed", r.Path)
		require.Equal(t, http.StatusOK, status, r.Path)
		require.Equal(t, want.Get("Content-Type"), got.Get("Content-Type"), r.Path)
		require.NotEmpty(t, got.Get("X-Request-Id"))
	}
	status, _ := ask(http.MethodHead, "/v1/allocations/default/web-9")
	require.Equal(t, http.StatusNotFound, status)
	require.Contains(t, h.get("/metrics").Body.String(), `{code="200",method="HEAD",route="/livez"} 1`)
}

func TestReadinessHasTheDiskState(t *testing.T) {
	t.Parallel()
	for _, want := range []wire.DiskState{{}, {Low: true}, {Hangs: true}} {
		h := newHarness(t)
		h.node.mu.Lock()
		h.node.status.LowDisk = want.Low
		h.node.status.DiskHangs = want.Hangs
		h.node.mu.Unlock()
		got := read[wire.Readiness](t, h.do("", http.MethodGet, "/readyz", ""))
		require.Equal(t, &want, got.Disk)
	}
}

func TestHealthProbesReportLivenessAndReadiness(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	require.Equal(t, "ok\n", h.do("", http.MethodGet, "/livez", "").Body.String())
	w := h.do("", http.MethodGet, "/readyz?verbose", "")
	require.Equal(t, http.StatusOK, w.Code)
	require.True(t, read[wire.Readiness](t, w).Ready)

	h.node.checks = append(h.node.checks, node.Check{Name: "unsealed", Detail: "no key file"})
	w = h.do("", http.MethodGet, "/readyz", "")
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	r := read[wire.Readiness](t, w)
	require.False(t, r.Ready)
	require.Equal(t, "node-a", r.Node)
	require.Equal(t, "no key file", r.Checks[1].Detail)

	h.node.becomeFollower("", "")
	require.Equal(t, http.StatusOK, h.do("", http.MethodGet, "/livez", "").Code, "a node without a leader is alive")
}

func TestHomePageAndOpenAPIDocumentAreServed(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	w := h.do("", http.MethodGet, "/", "")
	require.Equal(t, http.StatusFound, w.Code)
	require.Equal(t, "/assignments", w.Header().Get("Location"))
	w = h.do("", http.MethodGet, "/openapi.yaml", "")
	require.Equal(t, string(api.Document), w.Body.String())
}

func TestMetricsShowTheNodeAndItsState(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web-0", "uid-1", 2)
	h.node.deposit("too-little-money", "x")
	h.sealer.seal("no key file")
	h.do("", http.MethodGet, "/made/up/path", "")
	h.do("", "BREW", "/v1/keys", "")
	h.get("/v1/keys/0x12")
	text := h.get("/metrics").Body.String()
	for _, line := range []string{
		`keysteward_http_requests_total{code="200",method="POST",route="/v1/allocations"} 1`,
		`keysteward_http_requests_total{code="202",method="POST",route="/v1/allocations"} 1`,
		`keysteward_http_requests_total{code="400",method="GET",route="/v1/keys/{pubkey}"} 1`,
		`keysteward_http_requests_total{code="404",method="none",route="none"} 1`,
		`keysteward_http_requests_total{code="405",method="none",route="none"} 1`,
		`keysteward_http_request_duration_seconds_count{method="POST",route="/v1/allocations"} 2`,
		`keysteward_http_held_requests 0`,
		`keysteward_keys{state="held"} 2`, `keysteward_keys{state="free"} 0`,
		`keysteward_deposits{state="final"} 2`, `keysteward_deposits_waiting{reason="too-little-money"} 1`,
		`keysteward_cluster_time_seconds 0`, `keysteward_sealed 1`, `keysteward_leader 1`,
		`keysteward_failure_tolerance 1`, `keysteward_build_info{version="v-test"} 1`,
		`keysteward_ready{check="` + h.node.checks[0].Name + `"} 1`,
	} {
		require.Contains(t, text, line+"\n")
	}
	require.Contains(t, text, "\nkeysteward_applied_index ")
	require.NotContains(t, text, "BREW")
	require.NotContains(t, text, "0x12")
	h.node.becomeFollower("", "")
	text = h.get("/metrics").Body.String()
	require.Contains(t, text, "keysteward_leader 0\n")
}

func TestRequestIDs(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for id, kept := range map[string]bool{
		"abc-1._Z": true, strings.Repeat("x", 64): true,
		strings.Repeat("x", 65): false, "a b": false, "a\nb": false, "<script>": false, "": false, "ä": false,
	} {
		got := h.get("/v1/keys/zz", header("X-Request-Id", id)).Header().Get("X-Request-Id")
		require.Equal(t, kept, got == id, "%q became %q", id, got)
		require.Regexp(t, `^[A-Za-z0-9._-]{1,64}$`, got)
	}
	first := h.get("/").Header().Get("X-Request-Id")
	require.NotEqual(t, first, h.get("/").Header().Get("X-Request-Id"))
}

func TestUnknownPathsAndMethods(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for _, path := range []string{"/v1", "/v1/", "/v1/nothing", "/assignments/", "/v2/clouds", "/../etc/passwd"} {
		requireProblem(t, h.do(access.RoleAdmin, http.MethodGet, path, ""), 404, problem.NotFound, "")
	}
	w := h.do(access.RoleAdmin, http.MethodPatch, "/v1/allocations", "")
	requireProblem(t, w, 405, problem.MethodNotAllowed, "")
	require.Contains(t, w.Header().Get("Allow"), "POST")
}
