package clouds

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

func TestCSRLeadsToAKubeconfigThatWorks(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.registerText(clusterName(0), simulateCluster(t), false)
	testKubeconfigWorks(t, s)
}

func testKubeconfigWorks(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")

	config, err := clientcmd.RESTConfigFromKubeConfig(s.renderKubeconfig("c", 0))
	require.NoError(t, err)
	reviews, err := kubeclient.NewReviews(config)
	require.NoError(t, err)
	self, err := reviews.Self(t.Context())
	require.NoError(t, err)
	require.Equal(t, s.get("c").GetKey().GetCommonName(), self.Username)

	client, err := rest.HTTPClientFor(config)
	require.NoError(t, err)
	listPods := func(namespace string) (status int) {
		response, err := client.Get(config.Host + "/api/v1/namespaces/" + namespace + "/pods")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	// A real API server applies a new binding a moment later.
	s.eventually(func() bool { return listPods(s.namespace("c")) == http.StatusOK }, "c", "its user should list its pods")
	require.Equal(t, http.StatusForbidden, listPods("default"))
}

// renderKubeconfig returns a cloud's kubeconfig from the replicated state.
func (s *scene) renderKubeconfig(name string, k int) []byte {
	s.t.Helper()
	cloud := s.get(name)
	der, err := s.secrets.CloudKey(s.t.Context(), cloud)
	require.NoError(s.t, err)
	key, err := certificate.ParseKey(der)
	require.NoError(s.t, err)
	cluster := s.View().KubernetesCluster(provider, clusterName(k))
	text, err := kubeconfig.Render(cloud.GetUser(), cloud.GetNamespace(), []kubeconfig.Entry{{
		Reference: ref(k), Cluster: kubeconfig.Public{Server: cluster.GetServer(), CA: []byte(cluster.GetAuthority())},
		Certificate: []byte(s.row(name, k).GetPem()), Key: key.PEM(),
	}})
	require.NoError(s.t, err)
	return text
}
