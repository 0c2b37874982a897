package clouds

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

func TestCSRLeadsToAKubeconfigThatWorks(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.registerText(clusterName(0), kubetest.NewSimulated(t).Start(), false)
	testKubeconfigWorks(t, s)
}

func testKubeconfigWorks(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")

	config, err := clientcmd.RESTConfigFromKubeConfig(s.renderKubeconfig(s.row("c", 0), ""))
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
	s.eventually(func() bool { return listPods(s.namespace("c")) == http.StatusOK }, "c",
		"its user should list its pods")
	require.Equal(t, http.StatusForbidden, listPods("default"))
}
