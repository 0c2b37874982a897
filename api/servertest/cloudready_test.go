package servertest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (h *harness) kubeconfigAt(path string) *httptest.ResponseRecorder {
	return h.do(access.RoleOperator, http.MethodGet, cloudUnderTest+path, "")
}

func TestKubeconfigDependsOnTheStateOfItsCluster(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	for code, want := range map[string]struct{ status, warnings int }{
		"": {200, 0}, "cluster-unauthorized": {200, 0}, "cluster-unreachable": {200, 1}, "cluster-authority": {200, 1},
		"other-cluster": {409, 0}, "login-refused": {409, 0}, "login-failed": {200, 1},
	} {
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{
			Provider: "cp", Cluster: "one", Health: &fsmpb.ClusterHealth{Code: code},
		}))
		for _, path := range []string{"/kubeconfig", "/kubeconfig?exec=true", "/cluster-references/r1/kubeconfig"} {
			w := h.kubeconfigAt(path)
			require.Equal(t, want.status, w.Code, code)
			require.Len(t, w.Header().Values(wire.WarningHeader), want.warnings, code)
		}
		require.Equal(t, want.status == 200 && want.warnings == 0, h.liveStatus().Clusters[0].Ready, code)
		require.Equal(t, http.StatusOK, h.kubeconfigAt("/cluster-references/r2/kubeconfig").Code)
	}
}

func TestPendingKubeconfigGivesTheSameReasonAsTheStatus(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	h.withCloud()
	h.act("instantiate")
	h.install()
	requireReason := func(want string) {
		t.Helper()
		cluster := h.status().Clusters[0]
		require.Equal(t, want, cluster.Reason.Code)
		for _, path := range []string{"/kubeconfig", "/cluster-references/r1/kubeconfig"} {
			w := h.kubeconfigAt(path)
			require.Equal(t, http.StatusAccepted, w.Code)
			require.Contains(t, w.Body.String(), `"reason":"`+want+`"`)
		}
		require.Equal(t, cluster.Reason, (*cluster.Users)[0].Reason)
	}

	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{
		Provider: "cp", Cluster: "one", Health: &fsmpb.ClusterHealth{Code: "cluster-unreachable"},
	}))
	requireReason("cluster-unreachable")

	h.observeCertificate("r1", sawNothing, withReason("cluster-unauthorized", "the token has expired"))
	requireReason("cluster-unauthorized")
}

func TestKubeconfigWaitsUntilANewAddressWasTried(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	identify := &fsmpb.IdentifyCluster{Provider: "cp", Cluster: "one", Uid: "1"}
	h.node.Must(fsmpb.NewCommand(identify))
	form := goodForm("one")
	form[1].content = strings.ReplaceAll(form[1].content, testServer, "https://new.example")
	require.Equal(t, http.StatusOK, h.form(access.RoleAdmin, http.MethodPut,
		"/v2/cluster-providers/cp/clusters/one", form).Code)
	require.Equal(t, http.StatusAccepted, h.kubeconfigAt("/kubeconfig").Code)
}

func TestKubeconfigWithoutRightsHasAWarning(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_WAITING, func(o *fsmpb.CertificateObservation) {
		o.Code = "apply-failed"
		o.Detail = "needs\r\na\x00review"
	})
	warnings := h.kubeconfigAt("/kubeconfig").Header().Values(wire.WarningHeader)
	require.Equal(t, []string{"jane may have no rights yet in cluster r1 (apply-failed): needs a review"}, warnings)
}

func TestAnnotationsOfACloud(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	for _, pair := range []string{
		`"keysteward.io/created-by":"x"`, `"a.Keysteward.io/b":"x"`, `"no name":"x"`,
		`"long":"` + strings.Repeat("x", 64<<10) + `"`,
	} {
		require.Equal(t, http.StatusBadRequest, h.changeCloud(`"annotations":{`+pair+`}`), "%.40s", pair)
	}
	const nodes = `"annotations":{"scheduler.alpha.kubernetes.io/node-selector":"team=a"}`
	limited := h.limitedToken(access.RoleOperator, nil, []string{"p"})
	require.Equal(t, http.StatusForbidden, h.changeCloud(nodes, limited))
	require.Equal(t, http.StatusOK, h.changeCloud(nodes))
	require.Equal(t, http.StatusOK, h.changeCloud(nodes+`,"keepNamespace":true`, limited))
	require.Equal(t, http.StatusForbidden, h.changeCloud(`"annotations":{}`, limited))
	require.Equal(t, "annotation", h.liveStatus().PendingChanges[0].Kind)
}

func TestPageOfACloudIsOnlyForItsProject(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	page := func(project string) string {
		limited := h.limitedToken(access.RoleViewer, nil, []string{project})
		return h.do(access.RoleViewer, http.MethodGet, "/ui/clouds?open=p/c", "", limited).Body.String()
	}
	require.Contains(t, page("p"), "jane")
	require.NotContains(t, page("p"), "/kubeconfig")
	require.NotContains(t, page("q"), "jane")
	require.Contains(t, page("q"), "No such cloud")
}

func TestKeepNamespaceStaysIfARequestOmitsIt(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	keepsAfter := func(fields string) bool {
		require.Equal(t, http.StatusOK, h.changeCloud(fields))
		return strings.Contains(h.do(access.RoleViewer, http.MethodGet, cloudUnderTest, "").Body.String(),
			`"keepNamespace":true`)
	}
	require.True(t, keepsAfter(`"keepNamespace":true`))
	require.True(t, keepsAfter(`"labels":{}`))
	require.True(t, keepsAfter(`"keepNamespace":null`))
	require.False(t, keepsAfter(`"keepNamespace":false`))
	require.False(t, keepsAfter(`"labels":{}`))
}
