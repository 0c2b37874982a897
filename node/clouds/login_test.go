//go:build integration

package clouds

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

func withPatientCheck(c *Config) { c.SilentAfter = patience }

func (s *scene) awaitHealth(code string) {
	s.t.Helper()
	s.eventually(func() bool {
		health := s.View().KubernetesCluster(provider, clusterName(0)).GetHealth()
		return health != nil && health.GetCode() == code
	}, "c", "the cluster's state should be %q", code)
}

// testJudge proves that the judge, on which the other tests rely, detects each kind of wrong
// kubeconfig.
func testJudge(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0})
	s.permit("c", "wide", "", "nodes")
	s.instantiate("c")
	s.awaitUp("c")
	require.True(t, s.isReady())
	for verdict, change := range map[string]func(*kubetest.Promise){
		"logs in as user:": func(p *kubetest.Promise) { p.LogsInAs = "bob:" },
		"missing rights": func(p *kubetest.Promise) {
			p.Grants = append(p.Grants, kubetest.Grant{ClusterRole: "cluster-admin"})
		},
		"surplus rights in " + s.id():   func(p *kubetest.Promise) { p.Grants[0].Users = []string{"bob"} },
		"surplus rights in kube-system": func(p *kubetest.Promise) { p.Grants[1].Namespace = p.Namespace },
	} {
		text, promise := s.promiseOf(s.kube[0], s.row("c", 0))
		change(&promise)
		require.ErrorContains(t, s.kube[0].Judge(t.Context(), text, promise), verdict)
	}
	require.ErrorContains(t,
		s.kube[0].Judge(t.Context(), s.renderKubeconfig(s.row("c", 0), "unknown"), kubetest.Promise{}), "no login")
}

func testGateway(t *testing.T, s *scene) {
	t.Helper()
	var passesTokens atomic.Bool
	_, gateway := s.kube[0].Gateway(t, passesTokens.Load)
	s.registerText(clusterName(0), gateway, true)
	d, stop := s.lead(withPatientCheck)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitCode("c", 0, CodeRefused)
	require.Empty(t, s.row("c", 0).GetPem(), "no check was needed to find that out")

	r := d.Check(t.Context(), provider, clusterName(0))
	require.Len(t, r.Problems, 1)
	require.Contains(t, r.Problems[0].Detail, "the API server's own address")
	s.awaitHealth(CodeLoginRefused)

	passesTokens.Store(true)
	r = d.Check(t.Context(), provider, clusterName(0))
	require.Empty(t, r.Problems)
	require.Equal(t, fsmpb.UserCredential_USER_CREDENTIAL_TOKEN, r.Credential)
	s.update()
	require.True(t, s.isReady())

	stop()
	passesTokens.Store(false)
	s.lead()
	s.awaitHealth(CodeLoginRefused)
	require.False(t, s.isReady())
	s.cloud("d", []int{0})
	s.instantiate("d")
	s.awaitCode("d", 0, CodeLoginRefused)
	require.Zero(t, s.row("d", 0).GetApplied())
}

func testUserEndpoint(t *testing.T, s *scene) {
	t.Helper()
	gatewayAddress, gateway := s.kube[0].Gateway(t, func() bool { return false })
	d, _ := s.lead(withPatientCheck)
	check := func(registered []byte, endpoint string) Report {
		s.registerText(clusterName(0), registered, true, func(k *fsmpb.KubernetesCluster) { k.UserEndpoint = endpoint })
		return d.Check(t.Context(), provider, clusterName(0))
	}
	r := check(must(os.ReadFile(s.kube[0].AdminKubeconfig))(t), gatewayAddress)
	require.Len(t, r.Problems, 1)
	require.Equal(t, CodeLoginRefused, r.Problems[0].Code)

	// This server has another CA.
	r = check(gateway, s.kube[1].Admin.Host)
	require.Len(t, r.Problems, 1)
	require.Equal(t, CodeLoginFailed, r.Problems[0].Code)
	require.Contains(t, r.Problems[0].Detail, s.kube[1].Admin.Host)

	closed := httptest.NewTLSServer(nil)
	closed.Close()
	r = check(gateway, closed.URL)
	require.Empty(t, r.Problems)
	require.Contains(t, strings.Join(r.Notes, " "), "could not test a login")

	r = check(gateway, s.kube[0].Admin.Host)
	require.Equal(t, fsmpb.UserCredential_USER_CREDENTIAL_CERTIFICATE, r.Credential)
	require.Empty(t, r.Notes)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	require.True(t, s.isReady())
}

// The endpoint may lead users to the right server, so they still get certificates.
func testEndpointWithAnotherCA(t *testing.T, s *scene) {
	t.Helper()
	direct := must(os.ReadFile(s.kube[0].AdminKubeconfig))(t)
	s.registerText(clusterName(0), direct, true, func(k *fsmpb.KubernetesCluster) {
		k.UserEndpoint = s.kube[1].Admin.Host
	})
	s.lead()
	s.awaitHealth("")
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.await("c", fsmpb.CloudState_CLOUD_STATE_INSTANTIATED)
	require.False(t, s.isReady())
	require.NotEmpty(t, s.row("c", 0).GetPem())
	s.awaitHealth(CodeLoginFailed)
}

func testLoginWithoutVerdict(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(withPatientCheck)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	for status, cause := range map[int]string{
		http.StatusBadRequest: "status 400",
		http.StatusBadGateway: "status 502",
		http.StatusOK:         "not from a Kubernetes API server",
	} {
		_, gateway := s.kube[0].GatewayWith(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = w.Write([]byte("<html>Sign in</html>"))
		})
		s.registerText(clusterName(0), gateway, true)
		s.awaitHealth(CodeLoginFailed)
		r := d.Check(t.Context(), provider, clusterName(0))
		require.Len(t, r.Problems, 1)
		require.Contains(t, r.Problems[0].Detail, cause)
		require.False(t, s.isReady())
		require.NotEmpty(t, s.row("c", 0).GetPem())
	}
	s.register(clusterName(0), s.kube[0].AdminKubeconfig, true)
	s.awaitHealth("")
	require.True(t, s.isReady())
}

// In a cluster that signs certificates, the only user has an identity. So no certificate can show
// whether logins work.
func testOnlyPeopleLogIn(t *testing.T, s *scene) {
	t.Helper()
	_, stop := s.lead()
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) {
		c.Identities = &fsmpb.Identities{Users: map[string]*fsmpb.Identity{"user": {Email: "alice@example.org"}}}
	})
	s.instantiate("c")
	s.awaitUp("c")
	require.Empty(t, s.row("c", 0).GetPem())
	for status, code := range map[int]string{
		http.StatusBadGateway:   CodeLoginFailed,
		http.StatusUnauthorized: CodeLoginRefused,
	} {
		_, gateway := s.kube[0].GatewayWith(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		s.registerText(clusterName(0), gateway, true)
		s.awaitHealth(code)
		require.False(t, s.isReady())

		stop()
		s.register(clusterName(0), s.kube[0].AdminKubeconfig, true)
		_, stop = s.lead()
		s.awaitHealth("")
		require.True(t, s.isReady())
	}
}

// The second cluster stands for the first one after it was rebuilt.
func testCloudsMoved(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(withPatientCheck)
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.Users = []string{"bob"} })
	s.instantiate("c")
	s.awaitUp("c")
	s.kube = []*kubetest.Cluster{s.kube[1]}
	move := func() Report { return d.MoveClouds(t.Context(), provider, clusterName(0), s.Caller) }

	_, gateway := s.kube[0].Gateway(t, func() bool { return false })
	s.registerText(clusterName(0), gateway, true)
	require.False(t, s.isReady())
	require.Empty(t, move().Moved, "nobody could log in there")

	s.register(clusterName(0), s.kube[0].AdminKubeconfig, true)
	s.awaitHealth(CodeOtherCluster)
	require.Equal(t, []string{"project/c"}, move().Moved)
	s.awaitUp("c")
	require.True(t, s.isReady())
	require.Empty(t, move().Moved)
	require.True(t, s.isReady())
}

// The cluster keeps its address and CA, so nobody has to register it again. It signs no
// certificates.
func testRebuiltInPlace(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(func(c *Config) { c.SilentAfter = 300 * time.Millisecond })
	require.Empty(t, d.Check(t.Context(), provider, clusterName(0)).Problems)
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	s.kube[0].Rebuild()
	s.awaitHealth(CodeOtherCluster)
	require.Equal(t, []string{"project/c"}, d.MoveClouds(t.Context(), provider, clusterName(0), s.Caller).Moved)
	s.eventually(s.isReady, "c", "it should be ready in the new cluster")
	s.awaitUp("c")
}
