//go:build integration

package scenarios

import (
	"slices"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// judge downloads and tries the kubeconfig of each user in each cluster that the status calls
// ready. A cloud with pending changes is not judged, because the API shows only its next rights.
func (d *cloudTest) judge(status wire.LogicalCloudStatus) {
	d.t.Helper()
	for _, c := range status.Clusters {
		if !c.Ready || c.Users == nil || len(status.PendingChanges) > 0 {
			continue
		}
		promise := d.promiseOf(status.Project, status.Cloud)
		for _, u := range *c.Users {
			promise.User = u.UserName
			promise.LogsInAs = u.UserName + ":"
			if u.Credential == "token" {
				promise.LogsInAs = "system:serviceaccount:" + clouds.AccountNamespace + ":"
			}
			options := client.KubeconfigOptions{
				Project:   status.Project,
				Cloud:     status.Cloud,
				Reference: c.Reference,
				User:      u.UserName,
				Hold:      -1,
			}
			text, err := d.client.Kubeconfig(d.t.Context(), options)
			require.NoError(d.t, err)
			d.kubernetesOf(c).RequireKept(d.t, text, promise)
		}
	}
}

func (d *cloudTest) kubernetesOf(c wire.CloudClusterStatus) *kubetest.Cluster {
	d.t.Helper()
	registered, err := d.client.KubernetesClusters(c.ClusterProvider).Get(d.t.Context(), c.Cluster)
	require.NoError(d.t, err)
	i := slices.IndexFunc(d.kubernetes, func(k *kubetest.Cluster) bool {
		return k.Admin.Host == registered.Status.Server
	})
	require.GreaterOrEqual(d.t, i, 0, "no Kubernetes cluster of the test is at %s", registered.Status.Server)
	return d.kubernetes[i]
}

func (d *cloudTest) promiseOf(project, name string) kubetest.Promise {
	d.t.Helper()
	cloud, err := d.client.LogicalClouds(project).Get(d.t.Context(), name)
	require.NoError(d.t, err)
	permissions, err := d.client.Permissions(project, name).List(d.t.Context())
	require.NoError(d.t, err)
	p := kubetest.Promise{Namespace: cloud.Spec.Namespace}
	for _, role := range cloud.Spec.ClusterRoles {
		p.Grants = append(p.Grants, kubetest.Grant{
			Namespace: p.Namespace, ClusterRole: role.Name, Users: role.Users, Groups: role.Groups,
		})
	}
	for _, permission := range permissions {
		s := permission.Spec
		rule := rbac.PolicyRule{
			APIGroups:     s.APIGroups,
			Resources:     s.Resources,
			Verbs:         s.Verbs,
			ResourceNames: s.ResourceNames,
		}
		p.Grants = append(p.Grants, kubetest.Grant{
			Namespace: s.Namespace, Rule: rule, Users: s.Users, Groups: s.Groups,
		})
	}
	return p
}
