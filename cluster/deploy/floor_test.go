//go:build integration

package deploy

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

func TestChartHoldsNoLevelBelowTheFloor(t *testing.T) {
	t.Parallel()
	out, err := template(t, "--set=maxFeatureLevel=13")
	require.Error(t, err)
	require.Contains(t, out, "does not work below level 14")
	_, text := rendered(t, "--set=maxFeatureLevel=14")
	require.Contains(t, text, `KEYSTEWARD_MAX_FEATURE_LEVEL: "14"`)
}

// The real controller of StatefulSets replaces the pods. The test plays the kubelet: as in package
// upgrade, the old members are ready, and a new one among them is not.
func TestManualReplacesAllPodsOfAClusterBelowTheFloor(t *testing.T) {
	t.Parallel()
	a := &api{cluster: kubetest.Start(t, kubetest.WithStatefulSets())}
	var err error
	a.admin, err = kubernetes.NewForConfig(a.cluster.Admin)
	require.NoError(t, err)
	r := release{api: a, namespace: "keysteward"}
	const lastBelowFloor = "a4fc60b5" // 0.11.0
	r.helm(t, "install", releasedChart(t, lastBelowFloor, chart), "--create-namespace", "--set=image.tag=old")
	for _, pod := range r.awaitTags(t, "old", "old", "old") {
		pod.Status.Phase = corev1.PodRunning
		pod.Status.Conditions = []corev1.PodCondition{{
			Type: corev1.PodReady, Status: corev1.ConditionTrue,
			LastTransitionTime: metav1.NewTime(time.Now().Add(-time.Hour)),
		}}
		_, err := a.admin.CoreV1().Pods(r.namespace).UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{})
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool {
		set, err := a.admin.AppsV1().StatefulSets(r.namespace).Get(t.Context(), "keysteward", metav1.GetOptions{})
		return err == nil && set.Status.ReadyReplicas == 3
	}, time.Minute, 100*time.Millisecond)

	r.helm(t, "upgrade", chart, "--set=image.tag=new")
	r.awaitTags(t, "old", "old", "new")

	manual, err := os.ReadFile("../../docs/operate/upgrades.md")
	require.NoError(t, err)
	steps := regexp.MustCompile(`(?m)^    kubectl (.*)$`).FindAllStringSubmatch(string(manual), -1)
	require.Len(t, steps, 4)
	for _, step := range steps {
		if strings.Contains(step[1], "rollout status") { // No kubelet makes the new pods ready.
			r.awaitTags(t, "new", "new", "new")
			continue
		}
		out, err := a.kubectl(t, "", strings.Fields(strings.ReplaceAll(step[1], "'", ""))...)
		require.NoError(t, err, out)
	}
	set, err := a.admin.AppsV1().StatefulSets(r.namespace).Get(t.Context(), "keysteward", metav1.GetOptions{})
	require.NoError(t, err)
	require.Nil(t, set.Spec.UpdateStrategy.RollingUpdate, "the chart's own strategy is back")
}

// awaitTags returns the server pods once they have these image tags, in the order of their names.
func (r release) awaitTags(t *testing.T, want ...string) (pods []corev1.Pod) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		list, err := r.api.admin.CoreV1().Pods(r.namespace).List(t.Context(),
			metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=server"})
		require.NoError(c, err)
		pods = list.Items
		var tags []string
		for _, pod := range pods {
			_, tag, _ := strings.Cut(pod.Spec.Containers[0].Image, ":")
			tags = append(tags, tag)
		}
		require.Equal(c, want, tags)
	}, time.Minute, 100*time.Millisecond)
	return pods
}
