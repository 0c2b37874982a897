//go:build integration

package scenarios

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// cloudTest is a cluster with logical clouds in real Kubernetes clusters, which kubectl checks.
type cloudTest struct {
	*launcher

	t          *testing.T
	kubernetes []*kubetest.Cluster
	client     *client.Client
	kubectl    string // the program
	files      string // folder of kubeconfigs
}

const (
	cloudProject  = "shop"
	cloudProvider = "acme"
)

// cloudClusters are the names of the Kubernetes clusters and of the references to them.
var cloudClusters = []string{"eu", "us"}

// newCloudTest starts two Kubernetes clusters that sign certificates, and three nodes without a
// seed, which clouds do not need.
func newCloudTest(t *testing.T, change ...func(*launcher)) *cloudTest {
	t.Helper()
	d := &cloudTest{t: t, files: t.TempDir()}
	d.launcher = newLauncher(t, 3)
	for _, c := range change {
		c(d.launcher)
	}
	d.kubernetes = kubetest.StartMany(t, len(cloudClusters), kubetest.WithSigner())
	require.NoError(t, d.StartNodes(t.Context()))
	d.findTools()
	return d
}

// findTools prepares kubectl and a client that retries for a minute.
func (d *cloudTest) findTools() {
	d.t.Helper()
	d.kubectl = programs.Path(d.t, "kubectl")
	var err error
	d.client, err = client.New(client.Config{
		Servers:        d.APIs(),
		TokenFile:      d.AdminToken(),
		CAFile:         d.CA(),
		RequestTimeout: 10 * time.Second,
		RetryFor:       patience,
		BackoffMin:     pollTime,
		BackoffMax:     10 * pollTime,
	})
	require.NoError(d.t, err)
	d.t.Cleanup(d.client.Close)
}

// must runs a client command as an admin, requires its success and returns its output.
func (d *cloudTest) must(name string, args ...string) string {
	d.t.Helper()
	out, err := d.keysteward(d.t, name, args...)
	require.NoError(d.t, err, "%s %v: %s", name, args, out)
	return out
}

// register registers all Kubernetes clusters with admin kubeconfigs, and creates the project.
func (d *cloudTest) register() {
	d.t.Helper()
	ctx := d.t.Context()
	_, err := d.client.ClusterProviders().Create(ctx, wire.ClusterProvider{Metadata: named(cloudProvider)})
	require.NoError(d.t, err)
	_, err = d.client.Projects().Create(ctx, wire.Project{Metadata: named(cloudProject)})
	require.NoError(d.t, err)
	for i, place := range cloudClusters {
		d.registerAt(place, d.kubernetes[i].AdminKubeconfig)
	}
}

func (d *cloudTest) registerAt(name, kubeconfig string) {
	d.t.Helper()
	_, err := d.client.KubernetesClusters(cloudProvider).Register(d.t.Context(), named(name),
		[]byte(readText(d.t, kubeconfig)))
	require.NoError(d.t, err)
}

func named(name string) wire.ObjectMetadata { return wire.ObjectMetadata{Name: name} }

// createCloud creates a cloud for these clusters. Its namespace has the same name, and its user may
// read pods there.
func (d *cloudTest) createCloud(cloud, user string, clusters ...string) {
	d.t.Helper()
	ctx := d.t.Context()
	_, err := d.client.LogicalClouds(cloudProject).Create(ctx, wire.LogicalCloud{
		Metadata: named(cloud), Spec: wire.LogicalCloudSpec{Namespace: cloud, User: wire.CloudUser{UserName: user}},
	})
	require.NoError(d.t, err)
	for _, cluster := range clusters {
		_, err = d.client.References(cloudProject, cloud).Create(ctx, wire.ClusterReference{
			Metadata: named(cluster), Spec: wire.ClusterReferenceSpec{ClusterProvider: cloudProvider, Cluster: cluster},
		})
		require.NoError(d.t, err)
	}
	_, err = d.client.Permissions(cloudProject, cloud).Create(ctx, wire.UserPermission{
		Metadata: named("pods"),
		Spec: wire.UserPermissionSpec{
			Namespace: cloud,
			APIGroups: []string{""},
			Resources: []string{"pods"},
			Verbs:     []string{"get", "list"},
		},
	})
	require.NoError(d.t, err)
}

func (d *cloudTest) act(cloud string, action client.CloudAction) wire.LogicalCloudStatus {
	d.t.Helper()
	status, err := d.client.Act(d.t.Context(), cloudProject, cloud, action)
	require.NoError(d.t, err)
	return status
}

func (d *cloudTest) status(cloud string) wire.LogicalCloudStatus {
	d.t.Helper()
	status, err := d.client.CloudStatus(d.t.Context(), cloudProject, cloud)
	require.NoError(d.t, err)
	return status
}

// await waits until the status of a cloud satisfies wanted, and judges that status.
func (d *cloudTest) await(cloud string, wanted func(wire.LogicalCloudStatus) bool) wire.LogicalCloudStatus {
	d.t.Helper()
	var status wire.LogicalCloudStatus
	require.Eventually(d.t, func() bool {
		var err error
		status, err = d.client.CloudStatus(d.t.Context(), cloudProject, cloud)
		return err == nil && wanted(status)
	}, 2*patience, pollTime, "%+v", &status)
	d.judge(status)
	return status
}

func inState(state wire.CloudState) func(wire.LogicalCloudStatus) bool {
	return func(s wire.LogicalCloudStatus) bool { return s.State == state }
}

// waitsFor returns a condition for await: this reference waits for this reason.
func waitsFor(reference, code string) func(wire.LogicalCloudStatus) bool {
	return func(s wire.LogicalCloudStatus) bool { return clusterOf(s, reference).Reason.Code == code }
}

func clusterOf(s wire.LogicalCloudStatus, reference string) wire.CloudClusterStatus {
	for _, c := range s.Clusters {
		if c.Reference == reference {
			return c
		}
	}
	return wire.CloudClusterStatus{}
}

// kubeconfig waits for a kubeconfig and returns the path of a file with it. Without a reference, it
// contains all clusters.
func (d *cloudTest) kubeconfig(cloud, reference string) string {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*patience)
	defer cancel()
	text, err := d.client.AwaitKubeconfig(ctx,
		client.KubeconfigOptions{Project: cloudProject, Cloud: cloud, Reference: reference}, nil)
	require.NoError(d.t, err)
	return d.writeKubeconfig(text)
}

// writeKubeconfig writes a kubeconfig to a new file.
func (d *cloudTest) writeKubeconfig(text []byte) string {
	d.t.Helper()
	file, err := os.CreateTemp(d.files, "kubeconfig-*")
	require.NoError(d.t, err)
	_, err = file.Write(text)
	require.NoError(d.t, err)
	require.NoError(d.t, file.Close())
	return file.Name()
}

// runKubectl runs kubectl with only this kubeconfig and environment.
func (d *cloudTest) runKubectl(kubeconfig string, args ...string) (string, error) {
	d.t.Helper()
	cmd := exec.CommandContext(d.t.Context(), d.kubectl,
		append([]string{"--kubeconfig", kubeconfig, "--request-timeout=20s"}, args...)...)
	cmd.Env = []string{
		"HOME=" + d.files, "PATH=" + filepath.Dir(d.Binary()), "KEYSTEWARD_TOKEN_FILE=" + d.AdminToken(),
		"KEYSTEWARD_CA_FILE=" + d.CA(),
		"KEYSTEWARD_CACHE_FOR=1s",
	}
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	err := cmd.Run()
	return out.String(), err
}

// whoami returns the user name that Kubernetes authenticates for a kubeconfig.
func (d *cloudTest) whoami(kubeconfig string, args ...string) string {
	d.t.Helper()
	out, err := d.runKubectl(kubeconfig, append([]string{"auth", "whoami", "-o", "json"}, args...)...)
	require.NoError(d.t, err, out)
	var review struct {
		Status struct {
			UserInfo struct {
				Username string   `json:"username"`
				Groups   []string `json:"groups"`
			} `json:"userInfo"`
		} `json:"status"`
	}
	require.NoError(d.t, json.Unmarshal([]byte(out), &review), out)
	require.Equal(d.t, []string{"system:authenticated"}, review.Status.UserInfo.Groups, "no group of the certificate")
	return review.Status.UserInfo.Username
}

// requireLogsIn requires that a kubeconfig authenticates this user, who may list pods only in the
// cloud's namespace.
func (d *cloudTest) requireLogsIn(kubeconfig, cloud, user string, args ...string) {
	d.t.Helper()
	require.Equal(d.t, user, d.whoami(kubeconfig, args...))
	out, err := d.runKubectl(kubeconfig, append([]string{"get", "pods", "-n", cloud}, args...)...)
	require.NoError(d.t, err, out)
	d.requireForbidden(kubeconfig, append([]string{"get", "pods", "-n", "default"}, args...)...)
}

func (d *cloudTest) requireForbidden(kubeconfig string, args ...string) {
	d.t.Helper()
	out, err := d.runKubectl(kubeconfig, args...)
	require.Error(d.t, err, out)
	require.Contains(d.t, strings.ToLower(out), "forbidden")
}
