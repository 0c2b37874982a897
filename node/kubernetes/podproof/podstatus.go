package podproof

import (
	"slices"

	core "k8s.io/api/core/v1"
)

// PodStatus holds the relevant status of a pod in a few hundred bytes. The zero value stands for no
// pod.
type PodStatus struct {
	Namespace, Name, UID string
	// Node is the Kubernetes node to which the pod is bound, if any.
	Node string
	// NeverBound means that the pod is being deleted and was never bound to a Kubernetes node. The
	// API server does not bind a pod that is being deleted.
	NeverBound bool
	// Deleting means that the pod has a deletion timestamp, so it is never bound or started again.
	Deleting bool
	// TerminalPhase means that the pod's phase is Succeeded or Failed.
	TerminalPhase bool
	// GarbageCollected means that the pod garbage collector is deleting the pod.
	GarbageCollected bool
	// ToleratesOutOfService means that the pod tolerates the out-of-service taint. The taint then
	// proves nothing about the pod.
	ToleratesOutOfService bool
	// Mirror means that the object only mirrors a static pod, which runs whether or not the object
	// exists.
	Mirror bool
	// Terminated means that all containers of the pod provably terminated and will not be
	// restarted.
	Terminated bool
	// UnprovenReason says why Terminated is false. It is set only for pods that are being deleted
	// or have a terminal phase.
	UnprovenReason string
}

// reasonPodGC is the reason that the pod garbage collector writes into a pod's DisruptionTarget
// condition (k8s.io/kubernetes/pkg/controller/podgc).
const reasonPodGC = "DeletionByPodGC"

// ReadPod extracts the status of a pod. The result keeps no reference to the Pod object.
func ReadPod(pod *core.Pod) PodStatus {
	_, mirror := pod.Annotations[core.MirrorPodAnnotationKey]
	s := PodStatus{
		Namespace: pod.Namespace, Name: pod.Name, UID: string(pod.UID), Node: pod.Spec.NodeName,
		Deleting: pod.DeletionTimestamp != nil, TerminalPhase: inTerminalPhase(pod), Mirror: mirror,
		GarbageCollected: garbageCollected(pod), ToleratesOutOfService: toleratesOutOfService(pod),
	}
	s.NeverBound = s.Deleting && !mirror && !s.GarbageCollected && neverBound(pod)
	if s.Deleting || s.TerminalPhase {
		s.UnprovenReason = s.unprovenReason(pod)
		s.Terminated = s.UnprovenReason == ""
	}
	return s
}

// unprovenReason returns why the object does not prove that all containers terminated, or "" if it
// does.
func (s *PodStatus) unprovenReason(pod *core.Pod) string {
	switch {
	case !s.Deleting:
		return "not being deleted: its containers can be restarted"
	case s.UID == "":
		return "no UID"
	case s.Mirror:
		return "static pod: it runs independently of its API object"
	case s.GarbageCollected:
		return "deleted by the pod garbage collector, which does not check the Kubernetes node"
	case s.Node == "":
		return "not bound to a Kubernetes node"
	case !s.TerminalPhase:
		return "phase is " + phase(pod)
	}
	if reason := runningReason(pod); reason != "" {
		return reason
	}
	if !phaseSetByKubelet(pod) {
		return "the kubelet did not confirm that it terminated"
	}
	return ""
}

func neverBound(pod *core.Pod) bool {
	status := &pod.Status
	return pod.Spec.NodeName == "" && status.StartTime == nil && status.HostIP == "" &&
		len(status.InitContainerStatuses)+len(status.ContainerStatuses)+len(status.EphemeralContainerStatuses) == 0
}

func inTerminalPhase(pod *core.Pod) bool {
	return pod.Status.Phase == core.PodSucceeded || pod.Status.Phase == core.PodFailed
}

func phase(pod *core.Pod) string {
	switch p := pod.Status.Phase; p {
	case core.PodPending, core.PodRunning, core.PodSucceeded, core.PodFailed, core.PodUnknown:
		return string(p)
	default:
		return "unknown to this version"
	}
}

func garbageCollected(pod *core.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c core.PodCondition) bool {
		return c.Type == core.DisruptionTarget && c.Reason == reasonPodGC
	})
}

// toleratesOutOfService reports whether the pod may tolerate the out-of-service taint. It ignores
// value and effect: any toleration of the taint counts.
func toleratesOutOfService(pod *core.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Tolerations, func(t core.Toleration) bool {
		return t.Key == "" || t.Key == core.TaintNodeOutOfService
	})
}
