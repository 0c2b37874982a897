//go:build integration

package clouds

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
)

func testCheck(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(frequentDriftChecks, func(c *Config) { c.SilentAfter = patience })
	r := d.Check(t.Context(), provider, clusterName(0))
	require.Empty(t, r.Problems)
	require.Equal(t, fsmpb.UserCredential_USER_CREDENTIAL_CERTIFICATE, r.Credential)
	require.Regexp(t, `^v1\.`, r.Version)
	require.Empty(t, s.holdings(0))
	health := s.View().KubernetesCluster(provider, clusterName(0)).GetHealth()
	require.Equal(t, r.Version, health.GetVersion())

	s.register("weak", s.kube[0].UserKubeconfig(s.id(),
		rbac.PolicyRule{APIGroups: []string{"*"}, Resources: []string{"*"}, Verbs: []string{"get"}}), false)
	s.eventually(func() bool {
		r = d.Check(t.Context(), provider, "weak")
		return len(r.Problems) == len(requiredRights) &&
			strings.Contains(r.Problems[0].Detail, "need list, create, patch, delete on namespaces")
	}, "", "each missing permission should be named")
	require.Zero(t, r.Credential)
	s.eventually(func() bool {
		return s.View().KubernetesCluster(provider, "weak").GetHealth().GetCode() == CodeForbidden
	}, "", "its state should say so")
}

// The cluster approves requests and never signs them.
func testTokens(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(func(c *Config) {
		c.SilentAfter = 300 * time.Millisecond
		c.FailAfter = time.Second
	})
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.Users = []string{"bob"} })
	s.instantiate("c")
	s.await("c", fsmpb.CloudState_CLOUD_STATE_INSTANTIATE_FAILED)
	s.untilIdle(nil)
	require.Contains(t, s.row("c", 0).GetDetail(), "keysteward clouds clusters check provider k0")

	r := d.Check(t.Context(), provider, clusterName(0))
	require.Empty(t, r.Problems)
	require.Equal(t, fsmpb.UserCredential_USER_CREDENTIAL_TOKEN, r.Credential)
	s.update()
	withToken := func(row *fsmpb.Certificate) *kubernetes.Clientset {
		config := rest.AnonymousClientConfig(s.kube[0].Admin)
		config.BearerToken = must(d.Token(t.Context(), row))(t)
		config.QPS = -1
		return must(kubernetes.NewForConfig(config))(t)
	}
	row := s.userRow("bob")
	user := withToken(s.userRow("user"))
	bob := withToken(row)
	s.requireMay(bob, "c", s.namespace("c"))
	s.requireMayNot(bob, AccountNamespace)

	s.change(func(c *fsmpb.LogicalCloud) { c.Users = nil })
	s.update()
	s.awaitLockedOut(bob)
	s.requireMay(user, "c", s.namespace("c"))
	_, err := d.Token(t.Context(), row)
	require.Error(t, err)
	s.terminate("c")
	s.requireNothing(0)
}

// A certificate of the other cluster stands for one of a former CA.
func testCertificateRejected(t *testing.T, s *scene) {
	t.Helper()
	_, stop := s.lead()
	s.cloud("c", []int{0, 1})
	s.instantiate("c")
	s.awaitUp("c")
	stop()
	s.propose(fsmpb.NewCommand(&fsmpb.RequestCertificates{
		Requests: []*fsmpb.CertificateRequest{nextRequest(s.View(), s.row("c", 0))},
	}))
	o := newObservation(s.row("c", 0), fsmpb.CertificateObservation_KIND_ISSUED, reason{})
	other := s.row("c", 1)
	o.RequestUid = "uid"
	o.Pem = other.GetPem()
	o.Serial = other.GetSerial()
	o.NotBeforeWallMs = other.GetNotBeforeWallMs()
	o.NotAfterWallMs = other.GetNotAfterWallMs()
	s.propose(fsmpb.NewCommand(&fsmpb.ObserveCertificates{Observations: []*fsmpb.CertificateObservation{o}}))

	s.lead()
	s.eventually(func() bool { return s.row("c", 0).GetRejectedSerial() == other.GetSerial() }, "c",
		"the certificate should be found dead")
	s.awaitUp("c")
	s.requireMay(s.user("c", 0), "c", s.namespace("c"))
	require.Equal(t, other.GetSerial(), s.row("c", 1).GetSerial())
}

func testRemarks(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0})
	s.permit("c", "deploy", s.namespace("c"), "deployments")
	s.instantiate("c")
	s.awaitUp("c")
	require.Equal(t, []string{
		`permission deploy: API group "" (core) has no resource "deployments": use "deployments" in API group "apps"`,
	},
		s.row("c", 0).GetRemarks())
	s.permit("c", "deploy", s.namespace("c"), "services")
	s.update()
	require.Empty(t, s.row("c", 0).GetRemarks())
}

func testCatalog(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead()
	c := d.Catalog(t.Context(), provider, clusterName(0), false)
	require.NotNil(t, c)
	rule := func(group, name string) []apiresources.Mismatch { return c.Rule([]string{group}, []string{name}, true) }
	for want, got := range map[string][]apiresources.Mismatch{
		`"pod": use "pods"`:                rule("", "pod"),
		`"po": use "pods"`:                 rule("*", "po"),
		`in API group "apps"`:              rule("", "deployments.apps"),
		`in API group "networking.k8s.io"`: rule("extensions", "ingresses"),
		`no subresource "logs"`:            rule("", "pods/logs"),
		"cluster-wide":                     rule("", "nodes"),
		`in API group "batch"`: c.Quota(map[string]string{
			"count/jobs":       "1",
			"count/jobs.batch": "1",
			"pods":             "1",
		}),
		`"viewer"`: c.ClusterRole("viewer"),
	} {
		require.Len(t, got, 1, want)
		require.Contains(t, got[0].Text, want)
		require.True(t, got[0].Permanent, want)
	}
	require.False(t, rule("serving.example.com", "services")[0].Permanent, "it may be installed later")
	require.Empty(t, c.Rule([]string{"", "apps"},
		[]string{"pods/exec", "deployments/scale", "*/status", "namespaces"}, true))
	require.Empty(t, c.Rule([]string{""}, []string{"nodes/metrics", "users"}, false))
	require.Empty(t, c.ClusterRole("view"))
}
