package servertest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// Callers without projects have no access to /v2. Others have access to their projects, and to the
// names of clusters.
func TestProjectsOfLimitedCallers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	for _, role := range assignableRoles {
		mine := h.limitedToken(role, nil, []string{"mine", "other"})
		both := h.limitedToken(role, []string{"default"}, []string{"mine"})
		elsewhere := h.limitedToken(role, []string{"default", "mine"}, nil)
		for _, r := range routes() {
			name := r.Method + " " + r.Path
			may, under := cloudRights[name]
			if !under {
				continue
			}
			permitted := may.admit(role)
			requireDecision(t, permitted && may.limited != nothing, h.callRoute(r, "mine", mine),
				name+" with a project as "+string(role))
			requireDecision(t, permitted && may.limited != nothing, h.callRoute(r, "mine", both),
				name+" with a project and a namespace as "+string(role))
			requireDecision(t, permitted && may.limited == shown, h.callRoute(r, "default", mine),
				name+" in another project as "+string(role))
			requireDecision(t, false, h.callRoute(r, "mine", elsewhere), name+" with namespaces only as "+string(role))
		}
	}
}

// Projects give no access to /v1.
func TestProjectsGiveNoAccessToKeys(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	for _, role := range assignableRoles {
		mine := h.limitedToken(role, nil, []string{"default"})
		for _, r := range routes() {
			name := r.Method + " " + r.Path
			may, listed := routeRights[name]
			if !listed {
				continue
			}
			openToLimited := may.admit(role) && may.limited == shown
			permitted := may.roles == "anyone" || openToLimited
			requireDecision(t, permitted, h.callRoute(r, "default", mine), name+" as "+string(role))
		}
	}
}

func TestCloudsOfLimitedCallers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	h.createAsAdmin("/v2/projects", `{"metadata":{"name":"q"}}`)
	as := h.limitedToken(access.RoleOperator, nil, []string{"p", "new"})
	get := func(path string) *responseRecorder { return h.do("", http.MethodGet, path, "", as) }
	require.Equal(t, []wire.Project{{Metadata: wire.ObjectMetadata{Name: "p"}}},
		read[[]wire.Project](t, get("/v2/projects")))
	require.JSONEq(t, `{"metadata":{"name":"one","description":"a cluster"}}`,
		get("/v2/cluster-providers/cp/clusters/one").Body.String(), "its name only")
	require.NotContains(t, get("/v2/cluster-providers/cp/clusters").Body.String(), "kube.example")
	for _, path := range []string{
		"/v2/projects/q", "/v2/projects/q/logical-clouds", "/v2/projects/none",
		"/v2/projects/q/logical-clouds/c/kubeconfig",
	} {
		requireProblem(t, get(path), http.StatusForbidden, problem.Forbidden, "")
	}
	require.Equal(t, http.StatusCreated,
		h.do("", http.MethodPost, "/v2/projects", `{"metadata":{"name":"new"}}`, as).Code)
	w := h.form("", http.MethodPost, "/v2/cluster-providers/cp/clusters", goodForm("three"), as)
	requireProblem(t, w, http.StatusForbidden, problem.Forbidden, "")
}

// Limited callers cannot give permissions outside the namespaces of their clouds.
func TestPermissionsOfLimitedCallers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	as := h.limitedToken(access.RoleOperator, nil, []string{"p"})
	code := func(method, path, body string) int {
		w := h.do("", method, path, body, as)
		if w.Code == http.StatusForbidden {
			requireProblem(t, w, http.StatusForbidden, problem.Forbidden, "")
		}
		return w.Code
	}
	const permissions = cloudUnderTest + "/user-permissions"
	require.Equal(t, http.StatusCreated, code(http.MethodPost, permissions, permission("mine", "ns")))
	require.Equal(t, http.StatusForbidden, code(http.MethodPost, permissions, permission("x", "other")))
	require.Equal(t, http.StatusForbidden, code(http.MethodPost, permissions, permission("x", "")), "cluster-wide")
	require.Equal(t, http.StatusForbidden, code(http.MethodPut, permissions+"/mine", permission("mine", "other")))
	require.Equal(t, http.StatusForbidden, code(http.MethodPut, permissions+"/view", permission("view", "")))
	require.Equal(t, http.StatusNotFound,
		code(http.MethodPost, strings.Replace(permissions, "/c/", "/none/", 1), permission("x", "ns")))

	cloud := func(namespace string) string {
		return `{"metadata":{"name":"c"},"spec":{"namespace":"` + namespace + `","user":{"userName":"joe"}}}`
	}
	require.Equal(t, http.StatusForbidden, code(http.MethodPut, cloudUnderTest, cloud("other")),
		"its permission would keep the old namespace")
	require.Equal(t, http.StatusOK, code(http.MethodPut, cloudUnderTest, cloud("ns")))
	require.Equal(t, http.StatusNoContent, code(http.MethodDelete, cloudUnderTest, ""))
	require.Equal(t, http.StatusCreated, code(http.MethodPost, "/v2/projects/p/logical-clouds", cloud("other")))

	as = h.limitedToken(access.RoleOperator, []string{"a", "b"}, []string{"p"})
	require.Equal(t, http.StatusForbidden,
		code(http.MethodPost, "/v2/projects/p/logical-clouds", strings.Replace(cloud("ns"), `"c"`, `"d"`, 1)))
	require.Equal(t, http.StatusCreated, code(http.MethodPost,
		"/v2/projects/p/logical-clouds", strings.Replace(cloud("b"), `"c"`, `"d"`, 1)))
	require.Equal(t, http.StatusForbidden, code(http.MethodPut, "/v2/projects/p/logical-clouds/c", cloud("ns")))
}

// Changes of limited callers are serialized, so that no decision uses old state.
func TestChangesOfLimitedCallersAreSerialized(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t)
		h.withCloud()
		as := h.limitedToken(access.RoleOperator, nil, []string{"p"})
		send := func(done chan<- int, method, path, body string) {
			done <- h.do("", method, path, body, as).Code
		}
		decided := make(chan struct{})
		blocked := true
		h.node.onPropose = func(apply func() (any, error)) (any, error) {
			if blocked {
				blocked = false
				<-decided
			}
			return apply()
		}
		permitted := make(chan int, 1)
		deleted := make(chan int, 1)
		before := h.node.proposals()
		go send(permitted, http.MethodPost, cloudUnderTest+"/user-permissions", permission("x", "ns"))
		synctest.Wait()
		go send(deleted, http.MethodDelete, cloudUnderTest, "")
		synctest.Wait()
		require.Equal(t, before+1, h.node.proposals(), "the second one waits")
		require.Equal(t, http.StatusCreated, h.do(access.RoleAdmin, http.MethodPost, cloudUnderTest+"/user-permissions",
			permission("y", "")).Code, "callers without limits do not wait")
		close(decided)
		require.Equal(t, []int{http.StatusCreated, http.StatusNoContent}, []int{<-permitted, <-deleted})
		h.server.Stop()
	})
}

func TestTokensCanHaveAnyProjectName(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := func(project string) *responseRecorder {
		body, err := json.Marshal(map[string]any{
			"name": "ci", "role": "operator", "projects": []string{project}, "sha256": strings.Repeat("ab", 32),
		})
		require.NoError(t, err)
		return h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", string(body))
	}
	require.Equal(t, http.StatusOK, token("Team_A.b"+strings.Repeat("x", 120)).Code)
	requireProblem(t, token(strings.Repeat("x", 129)), http.StatusBadRequest, problem.InvalidField, "projects")
}
