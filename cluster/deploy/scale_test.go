//go:build integration

package deploy

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/node/test/programs"
)

// testScaling checks that helm rejects scaling that would lose the majority.
func (a *api) testScaling(t *testing.T) {
	t.Helper()
	const (
		release = "scales"
		name    = "scales-keysteward"
	)
	helm := func(verb, set string, more ...string) (string, error) {
		args := append([]string{
			verb, release, chart, "--namespace", "more", "--kubeconfig", a.cluster.AdminKubeconfig, "--set", set,
		}, more...)
		return run(t, nil, programs.Path(t, "helm"), args...)
	}
	replicas := func() int {
		set, err := a.admin.AppsV1().StatefulSets("more").Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(t, err)
		return int(*set.Spec.Replicas)
	}
	out, err := helm("install", "replicas=5,founders=3")
	require.NoError(t, err, out)
	for _, step := range []struct {
		set  string
		says string // empty: done
		want int
	}{
		{"replicas=1,founders=3", "replicas 1, but 5 pods run", 5},
		{"replicas=7,founders=3", "", 7},
		{"replicas=3,founders=3", "First set replicas to 5", 7},
		{"replicas=1,founders=3", "First set replicas to 5", 7},
		{"replicas=7,founders=7", "founders 7: founders cannot change", 7},
		{"replicas=7,founders=5,clusterDomain=other.local", "founders 5: founders cannot change", 7},
		{"replicas=7,founders=3,clusterDomain=other.local", "", 7}, // No pod is ready.
		{"replicas=7,founders=3,extraArgs={--heartbeat-timeout=2s}", "", 7},
		{"replicas=5,founders=3", "", 5},
		{"replicas=3,founders=3", "", 3},
		{"replicas=1,founders=3", "but 3 pods run: " +
			"the remaining members would not be a majority, and the cluster would stop", 3},
	} {
		out, err := helm("upgrade", step.set)
		if step.says == "" {
			require.NoError(t, err, "%s: %s", step.set, out)
		} else {
			require.Error(t, err, step.set)
			require.Contains(t, out, step.says)
		}
		require.Equal(t, step.want, replicas(), step.set)
	}

	// The number that kubectl set counts, not the previous values.
	scale := func(n int) {
		out, err := a.kubectl(t, "", "scale", "statefulset", name, "-n", "more", "--replicas="+strconv.Itoa(n))
		require.NoError(t, err, out)
	}
	scale(7)
	out, err = helm("upgrade", "replicas=3,founders=3")
	require.ErrorContains(t, err, "exit status")
	require.Contains(t, out, "replicas 3, but 7 pods run")
	scale(5)
	out, err = helm("upgrade", "replicas=5,founders=3,extraArgs={--heartbeat-timeout=2s}")
	require.NoError(t, err, out)
	require.Equal(t, 5, replicas())
	scale(3)
	out, err = helm("upgrade", "replicas=5,founders=3")
	require.Error(t, err)
	require.Contains(t, out, ".spec.replicas", "without --force-conflicts, helm keeps the field of kubectl")
	require.Equal(t, 3, replicas())
	out, err = helm("upgrade", "replicas=5,founders=3", "--force-conflicts")
	require.NoError(t, err, out)
	require.Equal(t, 5, replicas())

	ready := []byte(`{"status":{"replicas":5,"readyReplicas":1}}`)
	sets := a.admin.AppsV1().StatefulSets("more")
	_, err = sets.Patch(t.Context(), name, types.MergePatchType, ready, metav1.PatchOptions{}, "status")
	require.NoError(t, err)
	out, err = helm("upgrade", "replicas=5,founders=3,clusterDomain=other.local")
	require.Error(t, err)
	require.Contains(t, out, "clusterDomain cannot change while a pod is ready")
}

// testNewClusterDomain runs the Job's program, with its permissions, for pods that have other
// names.
func (a *api) testNewClusterDomain(t *testing.T, initArgs []string) {
	t.Helper()
	args := slices.Clone(initArgs)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "cluster.local", "corp.internal")
	}
	out, err := run(t, nil, programs.Path(t, "keysteward"), args...)
	require.NoError(t, err, out)
	require.Contains(t, out, "renewed keysteward-raft-tls")
	out, err = run(t, nil, programs.Path(t, "keysteward"), args...)
	require.NoError(t, err, out)
	require.NotContains(t, out, "is not valid for")
}
