//go:build integration

package scenarios

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	signing "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// cloudLifecycle is a cloud in the namespace web.
type cloudLifecycle struct {
	*cloudTest

	eu, old string // kubeconfigs for cluster eu: current and earlier generation
	user    string // name in Kubernetes
}

// TestCloudLifecycle creates, instantiates, updates, terminates and reinstantiates a cloud on the
// command line, and checks the result with kubectl.
func TestCloudLifecycle(t *testing.T) {
	t.Parallel()
	l := &cloudLifecycle{cloudTest: newCloudTest(t)}
	_, err := namespacesOf(t, l.kubernetes[1]).Create(t.Context(),
		&core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "web", Labels: map[string]string{"whose": "theirs"}}},
		metav1.CreateOptions{})
	require.NoError(t, err)
	l.create()
	l.instantiate()
	l.requirePermissions()
	l.addCluster()
	l.useExecPlugin()
	l.rotateKey()
	l.terminate()
	l.instantiateAgain()
	out, err := l.keysteward(t, "audit", "verify")
	require.NoError(t, err, out)
}

// webPath is the cloud's path in the API.
const webPath = "/v2/projects/shop/logical-clouds/web"

// get sends a GET request to the leader.
func (d *cloudTest) get(path string) (status int, header http.Header, answer string) {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, d.API(d.awaitLeader(d.t))+path, nil)
	require.NoError(d.t, err)
	request.Header.Set("Authorization", "Bearer "+readText(d.t, d.OperatorToken()))
	return roundTrip(d.t, request)
}

// roundTrip sends a request without following redirects.
func roundTrip(t *testing.T, request *http.Request) (status int, header http.Header, answer string) {
	t.Helper()
	response, err := unverified.RoundTrip(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, response.Header, string(text)
}

func (l *cloudLifecycle) requireKubeconfigIs(want int, words string) {
	l.t.Helper()
	status, _, answer := l.get(webPath + "/cluster-references/eu/kubeconfig")
	require.Equal(l.t, want, status, answer)
	require.Contains(l.t, answer, words)
}

func (l *cloudLifecycle) create() {
	l.t.Helper()
	l.must("clouds", "providers", "create", cloudProvider)
	for i, place := range cloudClusters {
		l.must("clouds", "clusters", "register", cloudProvider, place, "--kubeconfig", l.kubernetes[i].AdminKubeconfig)
	}
	l.must("clouds", "projects", "create", cloudProject)
	l.requireKubeconfigIs(http.StatusNotFound, "does not exist")
	l.must("clouds", "create", cloudProject, "web", "--namespace", "web", "--user", "alice", "--label", "team=web")
	l.must("clouds", "references", "add", cloudProject, "web", "eu", "--provider", cloudProvider)
	out, err := l.keysteward(l.t, "clouds", "instantiate", cloudProject, "web")
	require.Error(l.t, err)
	require.Contains(l.t, out, "permission", "the namespace has no permission")
	l.must("clouds", "permissions", "add", cloudProject, "web", "pods", "--resources", "pods",
		"--verbs", "get,list,watch")
	l.must("clouds", "permissions", "add", cloudProject, "web", "quotas",
		"--resources", "resourcequotas", "--verbs", "get,list")
	l.must("clouds", "permissions", "add", cloudProject, "web", "nodes", "--cluster-wide",
		"--resources", "nodes", "--verbs", "list")
	l.must("clouds", "quotas", "add", cloudProject, "web", "small", "--hard", "pods=7")
	l.requireKubeconfigIs(http.StatusConflict, "Created")
}

// instantiate requests the kubeconfig while the signer is stopped (202) and when it runs (200).
func (l *cloudLifecycle) instantiate() {
	t := l.t
	t.Helper()
	l.kubernetes[0].StopSigner()
	l.must("clouds", "instantiate", cloudProject, "web")
	var pending wire.PendingKubeconfig
	require.Eventually(t, func() bool {
		status, header, answer := l.get(webPath + "/cluster-references/eu/kubeconfig")
		require.Equal(t, http.StatusAccepted, status, answer)
		require.NotEmpty(t, header.Get("Retry-After"))
		require.NoError(t, json.Unmarshal([]byte(answer), &pending))
		return pending.Step == wire.CloudStepCertificate
	}, patience, pollTime, "%+v", &pending)
	require.NotEmpty(t, pending.Message)
	l.kubernetes[0].StartSigner()
	l.eu = l.files + "/eu"
	l.must("kubeconfig", "get", cloudProject, "web", "eu", "--out", l.eu)
	requireMode(t, l.eu, 0o600)

	status, header, answer := l.get(webPath + "/cluster-references/eu/kubeconfig")
	require.Equal(t, http.StatusOK, status)
	require.Equal(t, "application/yaml", header.Get("Content-Type"))
	require.Equal(t, "no-store", header.Get("Cache-Control"))
	require.Equal(t, certificateIn(t, l.eu), certificateIn(t, l.writeKubeconfig([]byte(answer))))
}

func (l *cloudLifecycle) requirePermissions() {
	t := l.t
	t.Helper()
	status := l.await("web", inState(wire.CloudStateInstantiated))
	l.user = status.CommonName
	require.Equal(t,
		certificate.CommonName(l.clusterID(), cloudProject, "web", "alice", uint64(status.Generation)), l.user)
	l.requireLogsIn(l.eu, "web", l.user)
	for what, want := range map[string]string{
		"list pods -n web":                    "yes",
		"delete pods -n web":                  "no",
		"list pods -n default":                "no",
		"list secrets -n web":                 "no",
		"list pods -A":                        "no",
		"list nodes":                          "yes",
		"impersonate users":                   "no",
		"approve signers.certificates.k8s.io": "no",
	} {
		out, err := l.runKubectl(l.eu, append([]string{"auth", "can-i"}, strings.Fields(what)...)...)
		require.Equal(t, want == "yes", err == nil, "%s: %s", what, out)
		require.Contains(t, out, want, what)
	}
	out, err := l.runKubectl(l.eu, "get", "resourcequotas", "-o", "jsonpath={.items[*].spec.hard.pods}")
	require.NoError(t, err, out)
	require.Equal(t, "7", out, "in the namespace of its context")
	out, err = l.runKubectl(l.kubernetes[0].AdminKubeconfig, "get", "namespace", "web", "-o",
		"jsonpath={.metadata.labels.team}")
	require.NoError(t, err, out)
	require.Equal(t, "web", out)
}

// addCluster adds a second Kubernetes cluster, without changes in the first.
func (l *cloudLifecycle) addCluster() {
	t := l.t
	t.Helper()
	before := l.onlyRequest(0)
	l.must("clouds", "references", "add", cloudProject, "web", "us", "--provider", cloudProvider)
	l.requireReferenceWaitsForUpdate()
	l.must("clouds", "update", cloudProject, "web", "--wait")
	l.judge(l.status("web"))
	after := l.onlyRequest(0)
	require.Equal(t, before.UID, after.UID)
	require.Equal(t, before.Status.Certificate, after.Status.Certificate)
	require.Equal(t, before.Spec.Request, l.onlyRequest(1).Spec.Request, "one key for both")
	again := l.kubeconfig("web", "eu")
	require.Equal(t, certificateIn(t, l.eu), certificateIn(t, again))

	all := l.kubeconfig("web", "")
	for _, place := range cloudClusters {
		l.requireLogsIn(all, "web", l.user, "--context", "alice@"+place)
	}
	config, err := clientcmd.LoadFromFile(all)
	require.NoError(t, err)
	require.Len(t, config.Contexts, 2)
	require.Equal(t, l.kubernetes[1].Admin.Host, config.Clusters["us"].Server)
}

func (l *cloudLifecycle) requireReferenceWaitsForUpdate() {
	l.t.Helper()
	status, _, answer := l.get(webPath + "/cluster-references/us/kubeconfig")
	require.Equal(l.t, http.StatusConflict, status, answer)
	require.Contains(l.t, answer, "update")
}

// useExecPlugin tests a kubeconfig without a key: kubectl gets the certificate from keysteward.
func (l *cloudLifecycle) useExecPlugin() {
	t := l.t
	t.Helper()
	file := l.files + "/exec"
	l.must("kubeconfig", "get", cloudProject, "web", "--exec", "--out", file)
	require.NotContains(t, readText(t, file), "key-data")
	require.NotContains(t, readText(t, file), "certificate-data:")
	for _, place := range cloudClusters {
		l.requireLogsIn(file, "web", l.user, "--context", "alice@"+place)
	}
}

// rotateKey requires that the old kubeconfig has no permissions, and that the new one and the exec
// plugin work.
func (l *cloudLifecycle) rotateKey() {
	t := l.t
	t.Helper()
	l.old = l.eu
	l.must("clouds", "rotate-key", cloudProject, "web", "--wait")
	l.judge(l.status("web"))
	was := l.user
	l.user = l.status("web").CommonName
	require.NotEqual(t, was, l.user)
	require.Equal(t, was, l.whoami(l.old), "Kubernetes cannot revoke certificates")
	l.requireForbidden(l.old, "get", "pods", "-n", "web")
	l.requireForbidden(l.old, "get", "nodes")
	l.eu = l.kubeconfig("web", "eu")
	l.requireLogsIn(l.eu, "web", l.user)
	require.Eventually(t, func() bool { // the plugin caches for KEYSTEWARD_CACHE_FOR
		return l.whoami(l.files+"/exec", "--context", "alice@us") == l.user
	}, patience, 10*pollTime, "kubectl still uses the old certificate")
	l.requireLogsIn(l.files+"/exec", "web", l.user, "--context", "alice@us")
	requireOtherKey(t, l.old, l.eu)
}

// terminate requires that all created objects are deleted, and that the existing namespace is kept.
func (l *cloudLifecycle) terminate() {
	t := l.t
	t.Helper()
	l.must("clouds", "terminate", cloudProject, "web")
	l.requireKubeconfigIs(http.StatusConflict, "Terminat")
	l.await("web", inState(wire.CloudStateTerminated))
	for i := range l.kubernetes {
		require.Empty(t, ownObjectsIn(t, l.kubernetes[i]), cloudClusters[i])
	}
	_, err := namespacesOf(t, l.kubernetes[0]).Get(t.Context(), "web", metav1.GetOptions{})
	require.ErrorContains(t, err, "not found")
	theirs, err := namespacesOf(t, l.kubernetes[1]).Get(t.Context(), "web", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"whose": "theirs", core.LabelMetadataName: "web"}, theirs.Labels)
	require.Equal(t, core.NamespaceActive, theirs.Status.Phase)
	for _, kubeconfig := range []string{l.old, l.eu} {
		l.requireForbidden(kubeconfig, "get", "pods", "-n", "web")
	}
	out, err := l.keysteward(t, "kubeconfig", "get", cloudProject, "web", "eu", "--out", l.files+"/none")
	require.Error(t, err, out)
	require.NoFileExists(t, l.files+"/none")
}

func (l *cloudLifecycle) instantiateAgain() {
	t := l.t
	t.Helper()
	before := l.eu
	l.must("clouds", "instantiate", cloudProject, "web", "--wait")
	l.judge(l.status("web"))
	was := l.user
	l.user = l.status("web").CommonName
	require.NotEqual(t, was, l.user)
	l.eu = l.kubeconfig("web", "eu")
	l.requireLogsIn(l.eu, "web", l.user)
	requireOtherKey(t, before, l.eu)
	for _, kubeconfig := range []string{l.old, before} {
		l.requireForbidden(kubeconfig, "get", "pods", "-n", "web")
		l.requireForbidden(kubeconfig, "get", "nodes")
	}
	for i := range l.kubernetes {
		l.onlyRequest(i)
	}
}

func (d *cloudTest) clusterID() string {
	d.t.Helper()
	cluster, err := d.client.Cluster(d.t.Context())
	require.NoError(d.t, err)
	return cluster.ClusterID
}

// onlyRequest requires a single CSR in a Kubernetes cluster and returns it.
func (d *cloudTest) onlyRequest(cluster int) signing.CertificateSigningRequest {
	d.t.Helper()
	list := requestsIn(d.t, d.kubernetes[cluster])
	require.Len(d.t, list, 1, cloudClusters[cluster])
	return list[0]
}

// requireOtherKey requires that two kubeconfigs have different keys and certificates.
func requireOtherKey(t *testing.T, a, b string) {
	t.Helper()
	pairs := map[string]bool{}
	for _, file := range []string{a, b} {
		_, err := os.Stat(file)
		require.NoError(t, err)
		config, err := clientcmd.LoadFromFile(file)
		require.NoError(t, err)
		for _, user := range config.AuthInfos {
			require.NotEmpty(t, user.ClientKeyData)
			require.NotEmpty(t, user.ClientCertificateData)
			pairs[string(user.ClientKeyData)] = true
			pairs[string(user.ClientCertificateData)] = true
		}
	}
	require.Len(t, pairs, 4)
}

// certificateIn returns the certificate and key of a kubeconfig's current context.
func certificateIn(t *testing.T, file string) string {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", file)
	require.NoError(t, err)
	return string(config.CertData) + string(config.KeyData)
}
