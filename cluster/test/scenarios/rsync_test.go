//go:build integration

package scenarios

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/clouds/emcotest"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// TestCloudThroughRsync follows docs/clouds/emco.md with three nodes and kubectl. rsync and monitor
// are fakes.
func TestCloudThroughRsync(t *testing.T) {
	t.Parallel()
	d := &cloudTest{t: t, files: t.TempDir(), launcher: newLauncher(t, 3)}
	kube := kubetest.Start(t, kubetest.WithSigner())
	store := kubetest.StartEtcd(t, "http")
	emcotest.StartMonitor(t, kube.Admin)
	fake := emcotest.StartRsync(t, store, "acme+eu", kube.Admin)
	require.NoError(t, d.StartNodes(t.Context()))
	d.findTools()
	clouds := func(line string, more ...string) string {
		return d.must("clouds", append(strings.Fields(line), more...)...)
	}
	awaitAccess := func(kubeconfig, want string) {
		require.Eventually(t, func() bool {
			out, _ := d.runKubectl(kubeconfig, "auth", "can-i", "list", "pods")
			return strings.HasPrefix(out, want)
		}, patience, pollTime)
	}

	clouds("providers create acme --via-rsync", fake.Address, "--etcd-endpoints", store)
	require.Contains(t, clouds("clusters register acme eu --address-only --kubeconfig", kube.AdminKubeconfig),
		"check passed")
	require.Contains(t, clouds("clusters register direct eu --csr-status monitor --kubeconfig", kube.AdminKubeconfig),
		"check passed")
	clouds("projects create shop")
	d.createCloud("web", "alice", "eu")
	clouds("instantiate shop web --wait")
	first := d.kubeconfig("web", "eu")
	awaitAccess(first, "yes")

	d.must("seal", "rotate")
	clouds("rotate-key shop web --wait")
	second := d.kubeconfig("web", "eu")
	awaitAccess(first, "no")
	awaitAccess(second, "yes")

	clouds("terminate shop web --wait")
	require.Contains(t, clouds("status shop web"), "namespace web was kept with its content")
	awaitAccess(second, "no")
	phase, err := d.runKubectl(kube.AdminKubeconfig, "get", "namespace", "web", "-o", "jsonpath={.status.phase}")
	require.NoError(t, err)
	require.Equal(t, "Active", phase)
}
