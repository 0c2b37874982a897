package statefulset

import (
	"fmt"

	apps "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RolloutAdvice tells the operator how to continue a rolling update that has stalled. It is empty
// if no update has stalled.
//
// Kubernetes replaces the next pod only when the previous one is ready, and a member is ready only
// with a quorum. Suppose that a mistake, such as a wrong image tag, keeps all pods from starting.
// The update that corrects it replaces one pod, which cannot become ready alone, so the update
// never finishes.
func (w *Watcher) RolloutAdvice() string { return rolloutAdvice(w.cached()) }

func rolloutAdvice(set *apps.StatefulSet) string {
	if set == nil {
		return ""
	}
	status := set.Status
	updating := status.CurrentRevision != status.UpdateRevision && status.UpdatedReplicas < status.Replicas
	if !updating || status.ReadyReplicas > 0 {
		return ""
	}
	return fmt.Sprintf("Kubernetes does not continue the rolling update while no pod is ready. If the other pods "+
		"cannot start with their old settings, run: kubectl -n %s delete pod -l %s",
		set.Namespace, metav1.FormatLabelSelector(set.Spec.Selector))
}
