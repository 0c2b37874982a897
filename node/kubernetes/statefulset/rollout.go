package statefulset

import (
	"fmt"

	apps "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RolloutAdvice tells the operator how to continue a rolling update that has stalled. It is empty
// if there is none.
//
// Kubernetes replaces the next pod only when the previous one is ready, and a member is ready only
// with a quorum. So an update never ends if it corrects a mistake that keeps all pods from
// starting, such as a wrong image tag.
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
	return fmt.Sprintf("Kubernetes does not continue its rolling update while no pod is ready. "+
		"If the other pods cannot start with their old settings, run: kubectl -n %s delete pod -l %s",
		set.Namespace, metav1.FormatLabelSelector(set.Spec.Selector))
}
