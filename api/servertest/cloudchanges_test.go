package servertest

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func liveCloud(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t)
	h.node.RaiseFeatureLevel()
	h.withCloud()
	h.ready()
	return h
}

func (h *harness) changeCloud(fields string, options ...requestOption) int {
	h.Helper()
	return h.do(access.RoleOperator, http.MethodPut, cloudUnderTest,
		`{"metadata":{"name":"c"},"spec":{"namespace":"ns","user":{"userName":"jane"},`+fields+`}}`, options...).Code
}

func (h *harness) liveStatus() wire.LogicalCloudStatus {
	h.Helper()
	return read[wire.LogicalCloudStatus](h.T, h.do(access.RoleViewer, http.MethodGet, cloudUnderTest+"/status", ""))
}

func TestCloudStatusListsPendingChanges(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	require.Empty(t, h.liveStatus().PendingChanges)
	require.Equal(t, http.StatusOK, h.changeCloud(`"users":["bob"],"labels":{"a":"b"},"expirationSeconds":600`))
	for _, part := range []string{"/user-permissions/view", "/cluster-references/r2"} {
		require.Equal(t, http.StatusNoContent,
			h.do(access.RoleOperator, http.MethodDelete, cloudUnderTest+part, "").Code)
	}
	require.Equal(t, []wire.CloudChange{
		{Kind: "reference", Name: "r2", Change: "removed"},
		{Kind: "permission", Name: "view", Change: "removed"},
		{Kind: "user", Name: "bob", Change: "added"},
		{Kind: "label", Name: "a", Change: "added"},
		{Kind: "expiration", Change: "changed"},
	}, h.liveStatus().PendingChanges)
	get := func(user string) int {
		return h.do(access.RoleOperator, http.MethodGet, cloudUnderTest+"/kubeconfig?user="+user, "").Code
	}
	require.Equal(t, http.StatusNotFound, get("bob"))

	status := h.act("update")
	require.Empty(t, status.PendingChanges)
	require.Equal(t, wire.CloudStepKey, status.Clusters[0].Step, "bob waits")
	require.Equal(t, wire.CloudStepRemove, status.Clusters[1].Step)
	require.Equal(t, http.StatusAccepted, get("bob"))
	require.Equal(t, http.StatusOK, get("jane"))
}

func TestCloudStatusReportsAKeptNamespace(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	require.Equal(t, http.StatusNoContent, h.do(access.RoleOperator, http.MethodDelete,
		cloudUnderTest+"/cluster-references/r2", "").Code)
	revision := uint64(h.act("update").Revision)
	h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_APPLIED,
		func(o *fsmpb.CertificateObservation) { o.Revision = revision })
	h.observeCertificate("r2", fsmpb.CertificateObservation_KIND_REMOVED,
		func(o *fsmpb.CertificateObservation) { o.Remarks = []string{"kept"} })
	status := h.liveStatus()
	require.Equal(t, &[]string{"kept"}, status.Clusters[1].Remarks)
	require.Equal(t, "Ready", status.ReadyStatus)
}

func TestCloudIsNotReadyIfNobodyCanLogIn(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	for code, ready := range map[string]bool{
		"cluster-authority": false, "cluster-unreachable": false, "cluster-unauthorized": true, "": true,
	} {
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{
			Provider: "cp", Cluster: "one", Health: &fsmpb.ClusterHealth{Code: code},
		}))
		got := h.liveStatus().Clusters[0]
		require.Equal(t, ready, got.Ready, code)
		require.Equal(t, code, got.Reason.Code)
	}
	h.observeCertificate("r2", fsmpb.CertificateObservation_KIND_REJECTED,
		func(o *fsmpb.CertificateObservation) { o.Serial = "4d" })
	got := h.liveStatus().Clusters[1]
	require.False(t, got.Ready)
	require.Contains(t, (*got.Remarks)[0], "no longer log in (certificate 4d)")
}

func TestLimitedCallersCannotLowerPodSecurity(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	limited := h.limitedToken(access.RoleOperator, nil, []string{"p"})
	level := func(name string) string { return `"labels":{"pod-security.kubernetes.io/enforce":"` + name + `"}` }
	require.Equal(t, http.StatusForbidden, h.changeCloud(level("privileged"), limited))
	require.Equal(t, http.StatusOK, h.changeCloud(level("baseline")))
	require.Equal(t, http.StatusOK, h.changeCloud(level("baseline"), limited))
	require.Equal(t, http.StatusOK, h.changeCloud(`"labels":{"a":"b"}`, limited))
	require.Equal(t, map[string]string{"a": "b", wire.PodSecurityEnforce: "baseline"}, h.cloud().GetLabels())
	require.Equal(t, http.StatusForbidden, h.changeCloud(level("none"), limited))
	require.Equal(t, http.StatusOK, h.changeCloud(level("restricted"), limited))
}

func TestCloudOfALimitedCallerGetsTheDefaultLevel(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	limited := h.limitedToken(access.RoleOperator, nil, []string{"p"})
	require.Equal(t, http.StatusOK, h.changeCloud(`"labels":{}`, limited))
	require.Empty(t, h.cloud().GetLabels(), "an existing cloud does not change")

	const (
		clouds = "/v2/projects/p/logical-clouds"
		none   = cloudWith + `"labels":{"pod-security.kubernetes.io/enforce":"none"}}}`
		plain  = cloudWith + `"labels":{}}}`
	)
	labelsAfter := func(w *httptest.ResponseRecorder) map[string]string {
		require.Less(t, w.Code, http.StatusMultipleChoices, w.Body)
		return read[wire.LogicalCloud](t, w).Spec.Labels
	}
	byDefault := map[string]string{wire.PodSecurityDefault: "restricted"}
	require.Equal(t, http.StatusForbidden, h.do("", http.MethodPost, clouds, none, limited).Code)
	require.Equal(t, byDefault, labelsAfter(h.do("", http.MethodPost, clouds, plain, limited)))
	require.Equal(t, byDefault, labelsAfter(h.do("", http.MethodPut, clouds+"/new", plain, limited)))
	require.Equal(
		t,
		byDefault,
		labelsAfter(h.do("", http.MethodPut, clouds+"/new", h.get(clouds+"/new").Body.String(), limited)),
	)
	require.Equal(t, http.StatusForbidden, h.do("", http.MethodPut, clouds+"/new", none, limited).Code)
	require.Empty(t, labelsAfter(h.do(access.RoleAdmin, http.MethodPut, clouds+"/new", none)))
}

func TestInvalidCloudMembersAreRejected(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	for _, fields := range []string{
		`"users":["jane"]`, `"users":["bob","bob"]`, `"groups":["system:authenticated"]`,
		`"clusterRoles":[{"name":"view","users":["bob"]}]`,
		`"clusterRoles":[{"name":"view"},{"name":"view"}]`, `"clusterRoles":[{}]`,
	} {
		require.Equal(t, http.StatusBadRequest, h.changeCloud(fields), fields)
	}
}

func TestUserEndpointStaysWithANewKubeconfig(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	with := goodForm("one")
	with[0].content = `{"metadata":{"name":"one"},"spec":{"userEndpoint":"https://users.example"}}`
	for _, form := range [][]formPart{with, goodForm("one")} {
		require.Equal(t, http.StatusOK, h.form(access.RoleAdmin, http.MethodPut,
			"/v2/cluster-providers/cp/clusters/one", form).Code)
		require.Contains(t, h.do(access.RoleOperator, http.MethodGet, cloudUnderTest+"/kubeconfig", "").Body.String(),
			"server: https://users.example\n")
	}
}
