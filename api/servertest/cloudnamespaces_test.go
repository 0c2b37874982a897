package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
)

// recreateCloud replaces the cloud of withCloud by one without references that this caller creates.
func (h *harness) recreateCloud(as requestOption) {
	h.Helper()
	require.Equal(h, http.StatusNoContent, h.do("", http.MethodDelete, cloudUnderTest, "", as).Code)
	w := h.do("", http.MethodPost, "/v2/projects/p/logical-clouds",
		`{"metadata":{"name":"c"},"spec":{"namespace":"ns","user":{"userName":"jane"}}}`, as)
	require.Equal(h, http.StatusCreated, w.Code, w.Body)
	h.createAsAdmin(cloudUnderTest+"/user-permissions", permission("view", "ns"))
}

func (h *harness) addCluster(name string, as requestOption) *responseRecorder {
	return h.do("", http.MethodPost, cloudUnderTest+"/cluster-references", reference(name, name), as)
}

func TestOnlyACallerWithoutLimitsAdoptsANamespace(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	h.withCloud()
	granted := func(cluster string) bool { return fsm.HasNamespaceGrant(h.cloud(), "cp", cluster) }
	require.True(t, granted("one"))

	named := h.limitedToken(access.RoleOperator, []string{"ns"}, []string{"p"})
	h.recreateCloud(named)
	lead := h.limitedToken(access.RoleOperator, nil, []string{"p"})
	require.Equal(t, http.StatusCreated, h.addCluster("one", named).Code)
	require.Equal(t, http.StatusCreated, h.addCluster("two", lead).Code)
	require.True(t, granted("one"), "her credential names the namespace")
	require.False(t, granted("two"))

	h.recreateCloud(lead)
	h.createAsAdmin(cloudUnderTest+"/cluster-references", reference("one", "one"))
	h.createAsAdmin(cloudUnderTest+"/cluster-references", reference("two", "two"))
	h.act("apply")
	h.act("update")
	const adopt = cloudUnderTest + "/update?adoptNamespace="
	requireProblem(
		t,
		h.do("", http.MethodPost, adopt+"cp/one/ns", "", lead),
		http.StatusForbidden,
		problem.Forbidden,
		"",
	)
	for _, wrong := range []string{"", "ns", "cp/one/other", "cp/one/ns,cp/three/ns"} {
		require.Equal(t, http.StatusBadRequest, h.do(access.RoleAdmin, http.MethodPost, adopt+wrong, "").Code, wrong)
	}
	require.False(t, granted("one"))
	h.act("update?adoptNamespace=cp/one/ns")
	require.True(t, granted("one"))
	require.False(t, granted("two"))
}

func TestLimitedCallerCarriesNoForeignPermissionToAnotherCluster(t *testing.T) {
	t.Parallel()
	for _, namespace := range []string{"monitoring", ""} {
		h := newHarness(t)
		h.node.RaiseFeatureLevel()
		h.withCloud()
		lead := h.limitedToken(access.RoleOperator, nil, []string{"p"})
		h.recreateCloud(lead)
		require.Equal(t, http.StatusCreated, h.addCluster("one", lead).Code)
		h.createAsAdmin(cloudUnderTest+"/user-permissions", permission("wide", namespace))
		requireProblem(t, h.addCluster("two", lead), http.StatusForbidden, problem.Forbidden, "")
		point := func(cluster string) int {
			return h.do(
				"",
				http.MethodPut,
				cloudUnderTest+"/cluster-references/one",
				reference("one", cluster),
				lead,
			).Code
		}
		require.Equal(t, http.StatusForbidden, point("two"))
		require.Equal(t, http.StatusOK, point("one"))
	}
}

func TestRefusalNamesTheCloudThatHasTheNamespace(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	h.withCloud()
	h.act("apply")
	const second = "/v2/projects/bank/logical-clouds/b"
	h.createAsAdmin("/v2/projects", `{"metadata":{"name":"bank"}}`)
	h.createAsAdmin("/v2/projects/bank/logical-clouds",
		`{"metadata":{"name":"b"},"spec":{"namespace":"ns","user":{"userName":"joe"}}}`)
	h.createAsAdmin(second+"/cluster-references", reference("two", "two"))
	h.createAsAdmin(second+"/user-permissions", permission("view", "ns"))
	refusal := func(role access.Role, as ...requestOption) string {
		w := h.do(role, http.MethodPost, second+"/apply", "", as...)
		return requireProblem(t, w, http.StatusConflict, problem.InUse, "").Detail
	}
	require.Contains(t, refusal(access.RoleOperator), "keysteward clouds terminate p c --keep-namespace")
	require.Equal(t,
		"another project uses namespace ns of Kubernetes cluster cp/two: "+
			"use another namespace, or ask an operator without limits",
		refusal("", h.limitedToken(access.RoleOperator, nil, []string{"bank"})))
	h.act("terminate")
	require.Contains(t, refusal(access.RoleOperator), "logical cloud p/c is still being removed from cp/two")
}
