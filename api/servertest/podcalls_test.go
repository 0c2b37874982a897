package servertest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// asPod is the pod default/web after it was replaced, and another pod.
func asPod(t *testing.T) *harness {
	t.Helper()
	return seeded(t, withPods(map[string]podtoken.Pod{
		"web-1":  {Namespace: "default", Name: "web", UID: "uid-1"},
		"web-2":  {Namespace: "default", Name: "web", UID: "uid-2"},
		"db":     {Namespace: "default", Name: "db", UID: "uid-3"},
		"abroad": {Namespace: "other", Name: "web", UID: "uid-4"},
	}))
}

func (h *harness) postAs(token, body string) *httptest.ResponseRecorder {
	h.Helper()
	return h.do("", http.MethodPost, "/v1/allocations", body, withBearer(token))
}

func TestPodRequestsItsKeys(t *testing.T) {
	t.Parallel()
	h := asPod(t)
	web := podToken("web-1")
	require.Equal(t, http.StatusAccepted, h.postAs(web, `{"keys":2}`).Code)
	h.node.finish()
	w := h.postAs(web, `{"keys":2,"namespace":"default","pod":"web","podUid":"uid-1"}`)
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	a := read[wire.Allocation](t, w)
	require.Equal(t, []string{"default", "web", "uid-1"}, []string{a.Namespace, a.Pod, a.PodUID}, "as Kubernetes says")
	by := h.lastCaller()
	require.Equal(t, []string{"default/web", "pod", "pod", "uid-1 of system:serviceaccount:default:", "192.0.2.1"},
		[]string{by.GetName(), by.GetRole(), by.GetMethod(), by.GetCredential(), by.GetRemote()})

	for _, body := range []string{
		`{"keys":2,"namespace":"other"}`, `{"keys":2,"pod":"db"}`, `{"keys":2,"podUid":"uid-2"}`,
		`{"keys":2,"namespace":"default","pod":"web","podUid":"uid-2"}`,
	} {
		proposals := h.node.proposals()
		requireProblem(t, h.postAs(web, body), http.StatusForbidden, problem.Forbidden, "")
		require.Equal(t, proposals, h.node.proposals(), body)
	}
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", `{"keys":2}`),
		http.StatusBadRequest, problem.InvalidField, "namespace")
	requireProblem(t,
		h.do(access.RoleOperator, http.MethodPost, "/v1/allocations", `{"keys":2,"namespace":"default","pod":"web"}`),
		http.StatusBadRequest, problem.InvalidField, "podUid")
}

func TestPodSeesOnlyItsOwnKeys(t *testing.T) {
	t.Parallel()
	h := asPod(t)
	mine := h.assignKeys("web", "uid-1", 2)
	theirs := h.assignKeys("db", "uid-3", 1)
	get := func(path string) int {
		return h.do("", http.MethodGet, path, "", withBearer(podToken("web-1"))).Code
	}
	require.Equal(t, http.StatusOK, get("/v1/allocations/default/web"))
	require.Equal(t, http.StatusForbidden, get("/v1/allocations/default/db"))
	require.Equal(t, http.StatusForbidden, get("/v1/allocations/other/web"))
	require.Equal(t, http.StatusForbidden, get("/v1/allocations"))
	require.Equal(t, http.StatusOK, get("/v1/cluster"), "a pod must find the leader")
	require.Equal(t, http.StatusOK, get("/v1/keys/"+mine.Keys[0]))
	require.Equal(t, http.StatusNotFound, get("/v1/keys/"+theirs.Keys[0]), "it must not learn that the key exists")
	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{pubkeys(0, 1)[0]}, Reason: "exited",
	}))
	require.Equal(t, http.StatusOK, get("/v1/keys/"+fmt.Sprintf("0x%x", pubkeys(0, 1)[0])),
		"the last holder must learn of the retirement")
}

func TestPodReleasesItsKeys(t *testing.T) {
	t.Parallel()
	h := asPod(t)
	a := h.assignKeys("web", "uid-1", 1)
	release := func(token, name, more string) *httptest.ResponseRecorder {
		return h.do("", http.MethodDelete, fmt.Sprintf("/v1/allocations/default/%s?fence=%d%s", name, a.Fence, more),
			"", withBearer(podToken(token)))
	}
	proposals := h.node.proposals()
	requireProblem(t, release("db", "web", ""), http.StatusForbidden, problem.Forbidden, "")
	requireProblem(t, release("abroad", "web", ""), http.StatusForbidden, problem.Forbidden, "")
	requireProblem(t, release("web-1", "web", "&podUid=uid-2"), http.StatusForbidden, problem.Forbidden, "")
	requireProblem(t, release("web-1", "web", "&podUid=uid-1&confirmStopped=true"),
		http.StatusForbidden, problem.Forbidden, "")
	require.Equal(t, proposals, h.node.proposals())
	requireProblem(t, release("web-2", "web", ""), http.StatusNotFound, problem.NotFound, "")
	require.NotNil(t, h.node.View().Allocation("default", "web"), "the pod's next UID cannot release it")
	require.Equal(t, http.StatusNoContent, release("web-1", "web", "").Code)
	require.Nil(t, h.node.View().Allocation("default", "web"))
}

func TestUnreachableKubernetesAffectsPodsOnly(t *testing.T) {
	t.Parallel()
	h := asPod(t)
	for range 2 * wrongTokens { // none of them counts as a failure
		w := h.postAs(podToken("away"), `{"keys":1}`)
		requireProblem(t, w, http.StatusServiceUnavailable, problem.KubernetesUnavailable, "")
		require.NotEmpty(t, w.Header().Get("Retry-After"))
		require.Empty(t, w.Header().Get("WWW-Authenticate"))
	}
	require.Equal(t, http.StatusAccepted, h.allocate("p", "u", 1, "").Code)
	without := newHarness(t)
	requireProblem(t, without.postAs(podToken("web-1"), `{"keys":1}`), http.StatusUnauthorized,
		problem.Unauthenticated, "")
}
