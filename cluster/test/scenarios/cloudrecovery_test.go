//go:build integration

package scenarios

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"
	signing "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	requests "k8s.io/client-go/kubernetes/typed/certificates/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// requireRecoveryWithCorrectKubeconfig registers kubeconfigs that do not work. After an upload of
// the correct one, the clouds are instantiated automatically.
func (d *cloudTest) requireRecoveryWithCorrectKubeconfig() {
	t := d.t
	t.Helper()
	other, err := clientcmd.LoadFromFile(d.kubernetes[1].AdminKubeconfig)
	require.NoError(t, err)
	kinds := map[string]string{
		"cluster-authority": d.changedKubeconfig(func(c *api.Cluster, _ *api.AuthInfo) {
			c.CertificateAuthorityData = other.Clusters["c"].CertificateAuthorityData
		}),
		"cluster-unauthorized": d.changedKubeconfig(func(_ *api.Cluster, a *api.AuthInfo) {
			*a = *other.AuthInfos["admin"]
		}),
		"cluster-unreachable": d.changedKubeconfig(func(c *api.Cluster, _ *api.AuthInfo) {
			c.Server = "https://" + portInUse(t)
		}),
	}
	for code, text := range kinds {
		status, answer := d.upload(http.MethodPost, clustersPath, code, text)
		require.Equal(t, http.StatusCreated, status, "kubeconfigs are not tested on upload: %s", answer)
		d.createCloud(code, "wendy", code)
		d.act(code, client.Instantiate)
	}
	for code := range kinds {
		status := d.await(code, waitsFor(code, code))
		require.NotEmpty(t, clusterOf(status, code).Reason.Message)
		out := d.must("clouds", "status", cloudProject, code)
		require.Contains(t, out, code)
		answered, answer := d.upload(http.MethodPut, clustersPath+"/"+code, code,
			readText(t, d.kubernetes[0].AdminKubeconfig))
		require.Equal(t, http.StatusOK, answered, answer)
	}
	for code := range kinds {
		status := d.await(code, inState(wire.CloudStateInstantiated))
		d.requireLogsIn(d.kubeconfig(code, code), code, status.CommonName)
	}
}

// allButApproval returns the permissions that clouds need, except for approving CSRs.
func allButApproval() []rbac.PolicyRule {
	all := []string{"*"}
	return []rbac.PolicyRule{
		{APIGroups: []string{core.GroupName}, Resources: []string{"namespaces", "resourcequotas", "pods"}, Verbs: all},
		{APIGroups: []string{core.GroupName}, Resources: []string{"persistentvolumeclaims"}, Verbs: []string{"list"}},
		{
			APIGroups: []string{rbac.GroupName},
			Resources: []string{"roles", "rolebindings", "clusterroles", "clusterrolebindings"},
			Verbs:     all,
		},
		{APIGroups: []string{signing.GroupName}, Resources: []string{"certificatesigningrequests"}, Verbs: all},
	}
}

// approval returns the permissions for approving CSRs.
func approval() []rbac.PolicyRule {
	return []rbac.PolicyRule{
		{
			APIGroups: []string{signing.GroupName},
			Resources: []string{"certificatesigningrequests/approval"},
			Verbs:     []string{"update"},
		},
		{
			APIGroups:     []string{signing.GroupName},
			Resources:     []string{"signers"},
			ResourceNames: []string{signing.KubeAPIServerClientSignerName},
			Verbs:         []string{"approve"},
		},
	}
}

// requireMissingPermissionsReported instantiates clouds without the permission to approve CSRs. An
// admin then denies one CSR and deletes another.
func (d *cloudTest) requireMissingPermissionsReported() {
	t := d.t
	t.Helper()
	d.registerAt("weak", d.kubernetes[0].UserKubeconfig("weak", allButApproval()...))
	for _, cloud := range []string{"unapproved", "denied", "deleted"} {
		d.createCloud(cloud, "peter", "weak")
		d.act(cloud, client.Instantiate)
	}
	for _, cloud := range []string{"unapproved", "denied", "deleted"} {
		status := d.await(cloud, waitsFor("weak", "forbidden"))
		reason := clusterOf(status, "weak").Reason.Message
		require.Contains(t, reason, "certificatesigningrequests/approval")
		require.Contains(t, reason, "signers")
		require.Contains(t, reason, "approve")
	}
	all := d.ourRequests(0)
	denied := d.requestOf("denied")
	deleted := d.requestOf("deleted")
	denied.Status.Conditions = []signing.CertificateSigningRequestCondition{{
		Type: signing.CertificateDenied, Status: core.ConditionTrue, Reason: "NotHere", Message: "not allowed here",
	}}
	_, err := all.UpdateApproval(t.Context(), denied.Name, &denied, metav1.UpdateOptions{})
	require.NoError(t, err)
	require.NoError(t, all.Delete(t.Context(), deleted.Name, metav1.DeleteOptions{}))
	d.await("denied", inState(wire.CloudStateInstantiateFailed))
	status, answer := d.ask(http.MethodGet,
		"/v2/projects/shop/logical-clouds/denied/cluster-references/weak/kubeconfig", "", "")
	require.Equal(t, http.StatusConflict, status, answer)
	require.Contains(t, answer, "certificate-refused")
	require.Contains(t, answer, "not allowed here")
}

// requireRecoveryFromDenial grants the permission, which instantiates the waiting clouds. The
// denied one needs an update, which creates a new CSR.
func (d *cloudTest) requireRecoveryFromDenial() {
	t := d.t
	t.Helper()
	strong := d.kubernetes[0].UserKubeconfig("strong", append(allButApproval(), approval()...)...)
	before := d.requestOf("denied")
	status, answer := d.upload(http.MethodPut, clustersPath+"/weak", "weak", readText(t, strong))
	require.Equal(t, http.StatusOK, status, answer)
	d.act("denied", client.Update)
	for _, cloud := range []string{"unapproved", "denied", "deleted"} {
		status := d.await(cloud, inState(wire.CloudStateInstantiated))
		d.requireLogsIn(d.kubeconfig(cloud, "weak"), cloud, status.CommonName)
	}
	after := d.requestOf("denied")
	require.NotEqual(t, before.Name, after.Name)
	require.Equal(t, before.Spec.Request, after.Spec.Request, "the key is the same")
}

// requestOf returns the newest CSR of a cloud in cluster eu.
func (d *cloudTest) requestOf(cloud string) (newest signing.CertificateSigningRequest) {
	d.t.Helper()
	for _, r := range requestsIn(d.t, d.kubernetes[0]) {
		isOfCloud := r.Annotations["keysteward.io/logical-cloud"] == cloud
		if isOfCloud && !r.CreationTimestamp.Before(&newest.CreationTimestamp) {
			newest = r
		}
	}
	require.NotEmpty(d.t, newest.Name, cloud)
	return newest
}

func (d *cloudTest) ourRequests(cluster int) requests.CertificateSigningRequestInterface {
	d.t.Helper()
	client, err := requests.NewForConfig(d.kubernetes[cluster].Admin)
	require.NoError(d.t, err)
	return client.CertificateSigningRequests()
}

// requireUsersSeparated creates two clouds in one cluster whose users have the same name, with RSA
// and Ed25519 keys.
func (d *cloudTest) requireUsersSeparated() {
	t := d.t
	t.Helper()
	ctx := t.Context()
	names := map[string]string{}
	for cloud, algorithm := range map[string]wire.KeyAlgorithm{
		"bob-rsa": wire.KeyAlgorithmRSA4096,
		"bob-ed":  wire.KeyAlgorithmEd25519,
	} {
		d.createCloud(cloud, "bob", "us")
		_, err := d.client.LogicalClouds(cloudProject).Put(ctx, wire.LogicalCloud{
			Metadata: named(cloud), Spec: wire.LogicalCloudSpec{
				Namespace:         cloud,
				User:              wire.CloudUser{UserName: "bob"},
				KeyAlgorithm:      algorithm,
				ExpirationSeconds: 1200,
			},
		})
		require.NoError(t, err)
		d.act(cloud, client.Instantiate)
	}
	for _, cloud := range []string{"bob-rsa", "bob-ed"} {
		names[cloud] = d.await(cloud, inState(wire.CloudStateInstantiated)).CommonName
	}
	require.NotEqual(t, names["bob-rsa"], names["bob-ed"])
	for cloud, other := range map[string]string{"bob-rsa": "bob-ed", "bob-ed": "bob-rsa"} {
		file := d.kubeconfig(cloud, "us")
		d.requireLogsIn(file, cloud, names[cloud])
		d.requireForbidden(file, "get", "pods", "-n", other)
	}
	status, answer := d.inAnotherProject("bob-ed")
	require.Equal(t, http.StatusConflict, status, "the namespace of another project: %s", answer)
}

// inAnotherProject instantiates a cloud of another project in the same namespace of cluster us. The
// requests have the older field names.
func (d *cloudTest) inAnotherProject(namespace string) (status int, answer string) {
	d.t.Helper()
	const theirs = "/v2/projects/theirs/logical-clouds"
	for _, request := range [][2]string{
		{"/v2/projects", `{"metadata":{"name":"theirs"}}`},
		{theirs, fmt.Sprintf(
			`{"metadata":{"name":"c"},"spec":{"namespace":%q,"user":{"user-name":"bob","type":"certificate"}}}`,
			namespace)},
		{
			theirs + "/c/cluster-references",
			`{"metadata":{"name":"us"},"spec":{"cluster-provider":"acme",` +
				`"cluster-name":"us","loadbalancer-ip":"10.0.0.1"}}`,
		},
		{
			theirs + "/c/user-permissions",
			fmt.Sprintf(
				`{"metadata":{"name":"p"},"spec":{"namespace":%q,`+
					`"apiGroups":[""],"resources":["pods"],"verbs":["list"]}}`,
				namespace),
		},
	} {
		status, answer = d.ask(http.MethodPost, request[0], asJSON, request[1])
		require.Equal(d.t, http.StatusCreated, status, "%s: %s", request[0], answer)
	}
	return d.ask(http.MethodPost, theirs+"/c/instantiate", "", "")
}

// requireLongNamesAccepted instantiates a cloud whose names have the maximum length.
func (d *cloudTest) requireLongNamesAccepted() {
	t := d.t
	ctx := d.t.Context()
	t.Helper()
	long := named(strings.Repeat("X_.", 42) + "yz")
	namespace := strings.Repeat("n", 63)
	user := strings.Repeat("ü", 64)
	require.Len(t, long.Name, 128)
	_, err := d.client.Projects().Create(ctx, wire.Project{Metadata: long})
	require.NoError(t, err)
	_, err = d.client.LogicalClouds(long.Name).Create(ctx, wire.LogicalCloud{
		Metadata: long, Spec: wire.LogicalCloudSpec{Namespace: namespace, User: wire.CloudUser{UserName: user}},
	})
	require.NoError(t, err)
	_, err = d.client.References(long.Name, long.Name).Create(ctx, wire.ClusterReference{
		Metadata: long, Spec: wire.ClusterReferenceSpec{ClusterProvider: cloudProvider, Cluster: "us"},
	})
	require.NoError(t, err)
	_, err = d.client.Permissions(long.Name, long.Name).Create(ctx, wire.UserPermission{
		Metadata: long, Spec: wire.UserPermissionSpec{
			Namespace: namespace, APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"get", "list"},
		},
	})
	require.NoError(t, err)
	_, err = d.client.Quotas(long.Name, long.Name).Create(ctx,
		wire.ClusterQuota{Metadata: long, Spec: map[string]string{"pods": "1"}})
	require.NoError(t, err)
	_, err = d.client.Act(ctx, long.Name, long.Name, client.Instantiate)
	require.NoError(t, err)
	text, err := d.client.AwaitKubeconfig(ctx,
		client.KubeconfigOptions{Project: long.Name, Cloud: long.Name, Reference: long.Name}, nil)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		status, err := d.client.CloudStatus(ctx, long.Name, long.Name)
		return err == nil && status.State == wire.CloudStateInstantiated
	}, patience, pollTime)
	status, err := d.client.CloudStatus(ctx, long.Name, long.Name)
	require.NoError(t, err)
	d.requireLogsIn(d.writeKubeconfig(text), namespace, status.CommonName)
}
