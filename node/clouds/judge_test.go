package clouds

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// judge tries the kubeconfig of each user in each real cluster in which the cloud is called ready.
func (s *scene) judge(cloud string) {
	s.t.Helper()
	if _, measures := s.t.(*testing.B); measures {
		return
	}
	view := s.View()
	for k, kube := range s.kube {
		for main := range view.Certificates(project, cloud) {
			if main.GetCluster() != clusterName(k) || !IsReady(view, main, time.Now()) {
				continue
			}
			for _, u := range fsm.PlannedSettings(s.get(cloud)).GetUsers() {
				text, promise := s.promiseOf(kube,
					view.CertificateFor(project, cloud, main.GetReference(), u.GetGeneration()))
				kube.RequireKept(s.t, text, promise)
			}
		}
	}
}

// promiseOf returns the kubeconfig of a row's user, and what it must be able to do.
func (s *scene) promiseOf(kube *kubetest.Cluster, row *fsmpb.Certificate) ([]byte, kubetest.Promise) {
	s.t.Helper()
	cloud := cloudOf(s.View(), row)
	p := kubetest.Promise{User: cloud.GetUser(), LogsInAs: cloud.GetUser() + ":", Namespace: cloud.GetNamespace()}
	for _, g := range cloud.GetPlan().GetPermissions() {
		rule := rbac.PolicyRule{
			APIGroups:     g.GetApiGroups(),
			Resources:     g.GetResources(),
			Verbs:         g.GetVerbs(),
			ResourceNames: g.GetResourceNames(),
		}
		if len(rule.APIGroups) == 0 {
			rule.APIGroups = []string{""}
		}
		p.Grants = append(p.Grants, kubetest.Grant{
			Namespace: g.GetNamespace(), Rule: rule, Users: g.GetUsers(), Groups: g.GetGroups(),
		})
	}
	for _, g := range fsm.PlannedSettings(cloud).GetClusterRoles() {
		p.Grants = append(p.Grants, kubetest.Grant{
			Namespace:   p.Namespace,
			ClusterRole: g.GetName(),
			Users:       g.GetUsers(),
			Groups:      g.GetGroups(),
		})
	}
	if row.GetAccountRevision() == 0 {
		return s.renderKubeconfig(row, ""), p
	}
	account := AccountName(s.View(), row)
	p.LogsInAs = "system:serviceaccount:" + AccountNamespace + ":" + p.User + "."
	admin, err := kubeclient.NewCore(kube.Admin, nil)
	require.NoError(s.t, err)
	token, err := admin.Token(s.t.Context(), AccountNamespace, account, tokenSeconds)
	require.NoError(s.t, err)
	return s.renderKubeconfig(row, token), p
}

// renderKubeconfig returns the kubeconfig of a row's user, with the token or else with the stored
// certificate.
func (s *scene) renderKubeconfig(row *fsmpb.Certificate, token string) []byte {
	s.t.Helper()
	cloud := cloudOf(s.View(), row)
	cluster := s.View().KubernetesCluster(row.GetProvider(), row.GetCluster())
	public := kubeconfig.Public{Server: fsm.UserEndpoint(cluster), CA: []byte(cluster.GetAuthority())}
	entry := kubeconfig.Entry{Reference: row.GetReference(), Cluster: public, Token: token}
	if token == "" {
		der, err := s.secrets.CloudKey(s.t.Context(), cloud)
		require.NoError(s.t, err)
		key, err := certificate.ParseKey(der)
		require.NoError(s.t, err)
		entry.Certificate = []byte(row.GetPem())
		entry.Key = key.PEM()
	}
	text, err := kubeconfig.Render(cloud.GetUser(), cloud.GetNamespace(), []kubeconfig.Entry{entry})
	require.NoError(s.t, err)
	return text
}
