//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestMistakesOfANewUser installs with a wrong image tag, forgets the seed, and lacks the
// permission to forward ports.
func TestMistakesOfANewUser(t *testing.T) { //nolint:paralleltest // there is one Kubernetes
	s := openKubeCluster(t)
	s.clear(t)
	r := newManualReader(t, s)
	defer r.logFailure(t)
	const release = "keysteward cluster/deploy/chart -n keysteward --create-namespace " +
		"--set image.pullPolicy=Never,network.name=hoodi,resources.requests.cpu=50m,minReadySeconds=1"
	remedy := r.recipe(t, "start/kubernetes.md", "No pod starts")[0]

	require.Contains(t, r.mustRun(t, "helm install "+release+",image.tag=mistyped"), "keysteward init")
	s.kubectl(t, "wait", "statefulset/keysteward", "-n", system, "--for=jsonpath={.status.replicas}=3")
	require.Contains(t, r.mustRun(t, "helm upgrade "+release+",image.tag=dev"), remedy)
	await(t, commandTime, "the waiting pod names the remedy", func(c *assert.CollectT) {
		log, _ := r.tryCommand(t, "kubectl -n keysteward logs keysteward-2")
		require.Contains(c, log, remedy)
	})
	r.mustRun(t, remedy)
	s.awaitAll(t, system, "keysteward")
	require.NotContains(t, r.mustRun(t, "helm upgrade "+release+",image.tag=dev"), remedy)

	r.mustRun(t, "keysteward login --kubernetes")
	await(t, 20*time.Second, "status names the missing seed", func(c *assert.CollectT) {
		status, _ := r.tryCommand(t, "keysteward status")
		require.Contains(c, status, "The cluster has no seed")
	})

	// The intern's user is in another file than the cluster.
	r.mustRun(t, "kubectl -n keysteward create serviceaccount intern",
		"kubectl -n keysteward create role intern --verb=get --resource=secrets,statefulsets",
		"kubectl -n keysteward create rolebinding intern --role=intern --serviceaccount=keysteward:intern",
		`kubectl --kubeconfig intern config set-credentials "$(kubectl config view --minify -o `+
			`jsonpath='{.users[0].name}')" --token "$(kubectl -n keysteward create token intern)"`)
	out, err := r.tryCommand(t, `KUBECONFIG="intern:$KUBECONFIG" keysteward login intern --kubernetes`)
	t.Log(out)
	require.EqualError(t, err, "exit status 1", "a command that retries until its timeout ends with 4")
	require.Contains(t, out, "ask for a role with get and create on pods/portforward")
}
