//go:build integration

package scenarios

import (
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// TestCloudsDuringKubernetesOutage stops a Kubernetes API server, and restarts all nodes
// meanwhile. Issued kubeconfigs are still served, and other Kubernetes clusters work. Actions in
// this cluster report why they wait, and continue when the server is back.
func TestCloudsDuringKubernetesOutage(t *testing.T) {
	t.Parallel()
	d := newCloudTest(t)
	d.register()
	for _, cloud := range []string{"old", "leaving"} {
		d.createCloud(cloud, "olga", cloudClusters...)
		d.act(cloud, client.Instantiate)
	}
	for _, cloud := range []string{"old", "leaving"} {
		d.await(cloud, inState(wire.CloudStateInstantiated))
	}
	stored := d.kubeconfig("old", "eu")
	removed := d.kubeconfig("leaving", "us")

	d.kubernetes[0].Stop()
	d.requireServed(stored)
	d.createCloud("new", "nina", cloudClusters...)
	d.act("new", client.Instantiate)
	d.createCloud("elsewhere", "elsa", "us")
	d.act("elsewhere", client.Instantiate)
	d.act("leaving", client.Terminate)
	d.requireWaitForUnreachableCluster()
	out, err := d.keysteward(t, "kubeconfig", "get", cloudProject, "new", "eu", "--timeout", "3s")
	require.ErrorContains(t, err, "exit code 3", out)
	require.Contains(t, out, "pending: cluster eu waits")
	d.await("old", waitsFor("eu", "cluster-unreachable"))
	out = d.must("kubeconfig", "get", cloudProject, "old", "--out", d.files+"/old", "-q")
	require.Contains(t, out, "warning: the kubeconfig may not work in cluster eu")
	d.requireForbidden(removed, "get", "pods", "-n", "leaving")

	d.killAndRestartAll()
	d.requireServed(stored)
	d.requireWaitForUnreachableCluster()

	d.kubernetes[0].Restart()
	d.kubernetes[0].StopSigner() // otherwise its controllers reconnect only after 30 s
	d.kubernetes[0].StartSigner()
	d.await("leaving", inState(wire.CloudStateTerminated))
	status := d.await("new", inState(wire.CloudStateInstantiated))
	for _, place := range cloudClusters {
		d.requireLogsIn(d.kubeconfig("new", ""), "new", status.CommonName, "--context", "nina@"+place)
	}
	d.requireLogsIn(stored, "old", d.status("old").CommonName)
	for i, k := range d.kubernetes {
		require.NotContains(t, strings.Join(ownObjectsIn(t, k), "\n"), "leaving", cloudClusters[i])
		require.Len(t, requestsIn(t, k), 2+i)
	}
}

// requireServed requires that the kubeconfig of cloud old for cluster eu is unchanged.
func (d *cloudTest) requireServed(stored string) {
	d.t.Helper()
	began := time.Now()
	status, _, answer := d.get("/v2/projects/shop/logical-clouds/old/cluster-references/eu/kubeconfig")
	require.Equal(d.t, http.StatusOK, status, answer)
	require.Equal(d.t, readText(d.t, stored), strings.TrimSpace(answer))
	d.t.Logf("served in %v", time.Since(began))
}

// requireWaitForUnreachableCluster requires that clouds in the stopped cluster report it as
// unreachable, and that the others are ready.
func (d *cloudTest) requireWaitForUnreachableCluster() {
	d.t.Helper()
	const path = "/v2/projects/shop/logical-clouds/new/cluster-references/"
	d.await("elsewhere", inState(wire.CloudStateInstantiated))
	d.await("new", waitsFor("eu", "cluster-unreachable"))
	status := d.await("new", func(s wire.LogicalCloudStatus) bool { return clusterOf(s, "us").Ready })
	require.Equal(d.t, wire.CloudStateInstantiating, status.State)
	require.NotEmpty(d.t, clusterOf(status, "eu").Reason.Message)
	code, header, answer := d.get(path + "eu/kubeconfig")
	require.Equal(d.t, http.StatusAccepted, code, answer)
	require.Contains(d.t, answer, "cluster-unreachable")
	require.NotEmpty(d.t, header.Get("Retry-After"))
	code, _, answer = d.get(path + "us/kubeconfig")
	require.Equal(d.t, http.StatusOK, code, answer)
	code, _, answer = d.get("/v2/projects/shop/logical-clouds/new/kubeconfig")
	require.Equal(d.t, http.StatusAccepted, code, answer)
	d.await("leaving", waitsFor("eu", "cluster-unreachable"))
	d.await("leaving", func(s wire.LogicalCloudStatus) bool { return clusterOf(s, "us").Step == wire.CloudStepRemoved })
}

// killAndRestartAll kills all nodes before it restarts them.
func (d *cloudTest) killAndRestartAll() {
	d.t.Helper()
	for i := range d.Count() {
		require.NoError(d.t, d.Signal(i, syscall.SIGKILL))
	}
	for i := range d.Count() {
		require.NoError(d.t, d.AwaitEnd(d.t.Context(), i))
	}
	require.NoError(d.t, d.Restart(d.t.Context()))
	require.NoError(d.t, d.AwaitReady(d.t.Context()))
}
