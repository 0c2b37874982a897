package podproof

import (
	"slices"

	core "k8s.io/api/core/v1"
)

// reasonStatusUnknown is the termination reason that the kubelet writes when the container runtime
// no longer knows a container (k8s.io/kubernetes/pkg/kubelet/container).
const reasonStatusUnknown = "ContainerStatusUnknown"

// The kubelet gives the condition ContainersReady one of these reasons when it sets a terminal
// phase (k8s.io/kubernetes/pkg/kubelet/status).
const (
	reasonPodCompleted = "PodCompleted"
	reasonPodFailed    = "PodFailed"
)

// runningReason returns why a container of the pod may still be running, or "" if none can be. A
// container without a status, or a status without a container, counts as possibly running.
func runningReason(pod *core.Pod) string {
	for _, kind := range []struct {
		word     string
		names    []string
		statuses []core.ContainerStatus
	}{
		{"init container ", containerNames(pod.Spec.InitContainers), pod.Status.InitContainerStatuses},
		{"container ", containerNames(pod.Spec.Containers), pod.Status.ContainerStatuses},
		{"ephemeral container ", ephemeralNames(pod.Spec.EphemeralContainers), pod.Status.EphemeralContainerStatuses},
	} {
		for _, name := range kind.names {
			hasName := func(s core.ContainerStatus) bool { return s.Name == name }
			i := slices.IndexFunc(kind.statuses, hasName)
			if i < 0 {
				return kind.word + name + " has no status"
			}
			if reason := containerRunningReason(&kind.statuses[i]); reason != "" {
				return kind.word + name + " " + reason
			}
		}
		if len(kind.statuses) != len(kind.names) {
			return "unexpected " + kind.word + "status"
		}
	}
	if len(pod.Spec.Containers) == 0 {
		return "the pod has no containers"
	}
	return ""
}

func containerNames(containers []core.Container) []string {
	list := make([]string, len(containers))
	for i := range containers {
		list[i] = containers[i].Name
	}
	return list
}

func ephemeralNames(containers []core.EphemeralContainer) []string {
	list := make([]string, len(containers))
	for i := range containers {
		list[i] = containers[i].Name
	}
	return list
}

// containerRunningReason returns why a container may still run, or "" if it cannot.
func containerRunningReason(s *core.ContainerStatus) string {
	end := s.State.Terminated
	switch {
	case neverStarted(s):
		return ""
	case s.State.Running != nil:
		return "is running"
	case end == nil:
		return "has not terminated"
	case s.State.Waiting != nil:
		return "is waiting to start"
	case end.Reason == reasonStatusUnknown, end.ContainerID == "":
		return "was started, but the container runtime no longer knows it"
	case end.ContainerID != s.ContainerID:
		return "terminated with another container ID"
	case end.FinishedAt.IsZero():
		return "terminated without a time"
	}
	return ""
}

// neverStarted reports whether the status shows that the container has never started. It is false
// for a container that ran and that the runtime has since forgotten, because such a container still
// has a last termination state.
func neverStarted(s *core.ContainerStatus) bool {
	started := s.Started != nil && *s.Started
	if s.ContainerID != "" || s.ImageID != "" || s.RestartCount != 0 || started || s.Ready ||
		s.LastTerminationState != (core.ContainerState{}) || s.State.Running != nil {
		return false
	}
	if end := s.State.Terminated; end != nil {
		hasNoTrace := end.ContainerID == "" && end.StartedAt.IsZero() && end.FinishedAt.IsZero()
		return s.State.Waiting == nil && end.Reason == reasonStatusUnknown && hasNoTrace
	}
	return s.State.Waiting != nil
}

// phaseSetByKubelet reports whether it was the kubelet that set the terminal phase. The kubelet
// does so only when no container can run, whereas other components set the phase and leave old
// container statuses. Any of these signs counts:
//   - ContainersReady is false with a reason that the kubelet sets together with a terminal phase.
//   - A regular container that never started has a terminated state, which the kubelet writes only
//     in its last update.
//   - No regular container ever started, and the kubelet has updated ContainersReady since the
//     deletion.
func phaseSetByKubelet(pod *core.Pod) bool {
	updated := false
	for _, c := range pod.Status.Conditions {
		if c.Type != core.ContainersReady || c.Status != core.ConditionFalse {
			continue
		}
		if c.Reason == reasonPodCompleted || c.Reason == reasonPodFailed {
			return true
		}
		// ObservedGeneration is 0 before Kubernetes 1.33.
		updated = c.ObservedGeneration == 0 || c.ObservedGeneration >= pod.Generation
	}
	started := false
	for i := range pod.Status.ContainerStatuses {
		s := &pod.Status.ContainerStatuses[i]
		if !neverStarted(s) {
			started = true
		} else if s.State.Terminated != nil {
			return true
		}
	}
	return !started && updated
}
