package statefulset

import (
	"testing"

	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyAStalledRolloutGetsAdvice(t *testing.T) {
	t.Parallel()
	advice := func(revision string, updated, ready int32) string {
		return rolloutAdvice(&apps.StatefulSet{
			ObjectMeta: metav1.ObjectMeta{Namespace: "keys"},
			Spec: apps.StatefulSetSpec{Selector: &metav1.LabelSelector{
				MatchLabels: map[string]string{"app": "ks", "part": "server"},
			}},
			Status: apps.StatefulSetStatus{
				Replicas:        3,
				CurrentRevision: "first",
				UpdateRevision:  revision,
				UpdatedReplicas: updated,
				ReadyReplicas:   ready,
			},
		})
	}
	require.Contains(t, advice("second", 1, 0), "kubectl -n keys delete pod -l app=ks,part=server")
	require.Empty(t, advice("second", 1, 2), "the command would stop a working cluster")
	require.Empty(t, advice("second", 3, 0), "all pods are updated")
	require.Empty(t, advice("first", 2, 0), "a pod terminates, but there is no update")
	require.Empty(t, rolloutAdvice(nil))
}
