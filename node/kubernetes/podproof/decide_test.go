package podproof

import (
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func phaseOf(phase core.PodPhase) func(*core.Pod) {
	return func(p *core.Pod) { p.Status.Phase = phase }
}

func byPodGC(p *core.Pod) {
	p.Status.Phase = core.PodFailed
	p.Status.Conditions = append(p.Status.Conditions, core.PodCondition{
		Type:    core.DisruptionTarget,
		Status:  core.ConditionTrue,
		Reason:  reasonPodGC,
		Message: "PodGC: node no longer exists",
	})
}

func condition(reason string) func(*core.Pod) {
	return func(p *core.Pod) {
		p.Status.Conditions = []core.PodCondition{
			{Type: core.ContainersReady, Status: core.ConditionFalse, Reason: reason},
		}
	}
}

func statuses(list ...core.ContainerStatus) func(*core.Pod) {
	return func(p *core.Pod) { p.Status.ContainerStatuses = list }
}

func inits(list ...core.ContainerStatus) func(*core.Pod) {
	return func(p *core.Pod) { p.Status.InitContainerStatuses = list }
}

func withoutEphemeral(p *core.Pod) {
	p.Spec.EphemeralContainers = nil
	p.Status.EphemeralContainerStatuses = nil
}

func unscheduled(p *core.Pod) {
	p.Spec.NodeName = ""
	p.Status = core.PodStatus{Phase: core.PodPending}
}

func tolerant(p *core.Pod) {
	p.Spec.Tolerations = append(p.Spec.Tolerations, core.Toleration{Operator: core.TolerationOpExists})
}

func TestProofOfTerminationIsDecided(t *testing.T) {
	t.Parallel()
	silent := NodeStatus{Name: nodeName, Known: true}
	cases := []struct {
		name     string
		presence Presence
		pod      *core.Pod
		node     NodeStatus
		kind     Kind
		code     string
		detail   string
	}{
		{"it runs", Present, validator(), NodeStatus{}, Nothing, "", ""},
		{"its node is not ready", Present, validator(), silent, Nothing, "", ""},
		{
			"its node is out of service, but it is not being deleted",
			Present, validator(), outOfService(), Nothing, "", "",
		},
		{"it is being deleted", Present, with(validator(), deleting), NodeStatus{}, Terminating, "", ""},
		{
			"it is being deleted on a node that is not ready",
			Present, with(validator(), deleting), silent, Terminating, CodeNodeUnreachable, nodeName,
		},
		{"terminated", Present, terminated(), NodeStatus{}, Terminated, "", "on Kubernetes node " + nodeName},
		{"terminated, by its last object", Deleted, terminated(), NodeStatus{}, Terminated, "", ""},
		{"terminated before the watch was interrupted", Gone, terminated(), NodeStatus{}, Terminated, "", ""},
		{"terminated and replaced", Replaced, terminated(), NodeStatus{}, Terminated, "", ""},
		{"terminated but not being deleted: an evicted pod", Present, with(validator(),
			stopped), NodeStatus{}, Nothing, "", ""},
		{
			"it completed", Deleted, with(terminated(), phaseOf(core.PodSucceeded), condition(reasonPodCompleted)),
			NodeStatus{},
			Terminated, "", "",
		},
		{"deleted, never seen", Gone, nil, NodeStatus{}, Quarantine, CodeGone, "termination not observed"},
		{"deleted, last seen running", Gone, validator(), NodeStatus{}, Quarantine, CodeGone, nodeName},
		{"another one has its name", Replaced, nil, NodeStatus{}, Quarantine, CodeReplaced, "another UID"},
		{"unknown presence", Unknown, terminated(), outOfService(), Nothing, "", ""},
		{
			"it was force-deleted", Deleted, with(validator(), deleting),
			NodeStatus{},
			Quarantine, CodeForceDeleted,
			"force-deleted on Kubernetes node " + nodeName,
		},
		{
			"it was force-deleted before it ran",
			Deleted, with(validator(), deleting, phaseOf(core.PodPending)),
			NodeStatus{},
			Quarantine, CodeForceDeleted, "",
		},
		{"collected", Present, with(validator(), deleting, byPodGC), NodeStatus{}, Quarantine, CodeCollected, ""},
		{"collected, last object", Deleted, with(validator(), byPodGC), NodeStatus{}, Quarantine, CodeCollected, ""},
		{"collected, with old statuses that look like an end", Deleted, with(terminated(),
			byPodGC), NodeStatus{}, Quarantine, CodeCollected, ""},
		{
			"phase set by another party, with old statuses of a container between two starts", Deleted,
			with(terminated(), condition("ContainersNotReady")),
			NodeStatus{},
			Quarantine, CodeContainerUnknown, "kubelet",
		},
		{"out of service, and being deleted", Present, with(validator(),
			deleting), outOfService(), OutOfService, "", nodeName},
		{"out of service, and deleted by force", Deleted, with(validator(),
			deleting), outOfService(), OutOfService, "", ""},
		{"out of service, and deleted", Gone, validator(), outOfService(), OutOfService, "", ""},
		{
			"out of service, and its node is ready", Present, with(validator(), deleting),
			NodeStatus{Name: nodeName, UID: nodeUID, Known: true, OutOfService: true, Ready: true},
			Terminating, "", "",
		},
		{"out of service, but tolerated", Deleted, with(validator(), deleting,
			tolerant), outOfService(), Quarantine, CodeForceDeleted, ""},
		{
			"another node is out of service", Deleted, with(validator(), deleting),
			NodeStatus{Name: "node-2", UID: nodeUID, Known: true, OutOfService: true},
			Quarantine, CodeForceDeleted, "",
		},
		{
			"a new node of the same name is out of service", Deleted, with(validator(), deleting),
			NodeStatus{Name: nodeName, UID: "new", Known: true, OutOfService: true},
			Quarantine, CodeForceDeleted, "",
		},
		{"never bound, and deleted", Deleted, with(validator(), unscheduled,
			deleting), NodeStatus{}, Terminated, "", "never bound"},
		{"never bound, and being deleted", Present, with(validator(), unscheduled,
			deleting), NodeStatus{}, Terminating, "", ""},
		{"never bound, deletion not observed", Gone, with(validator(),
			unscheduled), NodeStatus{}, Quarantine, CodeGone, ""},
		{
			"the validator never started: no image", Deleted,
			with(validator(), deleting, stopped, withoutEphemeral, condition("ContainersNotReady"),
				statuses(unknownToRuntime("client"), unknownToRuntime("log"))),
			NodeStatus{},
			Terminated, "", "",
		},
		{
			"it never got its keys: the init container failed", Deleted,
			with(validator(), deleting, stopped, withoutEphemeral, condition("ContainersNotReady"),
				inits(exited("allocate", "c1", 1), waiting("hold", "PodInitializing")),
				statuses(waiting("client", "PodInitializing"), waiting("log", "PodInitializing"))),
			NodeStatus{},
			Terminated, "", "",
		},
		{
			"one container is running", Deleted,
			with(terminated(), statuses(exited("client", "c3", 0), running("log", "c4"))),
			NodeStatus{},
			Quarantine, CodeContainerUnknown, "container log is running",
		},
		{
			"rejected by its node: no statuses",
			Deleted, with(terminated(), statuses(), inits(), withoutEphemeral),
			NodeStatus{},
			Quarantine, CodeContainerUnknown, "no status",
		},
		{"a container crash-loops", Deleted, with(terminated(), func(p *core.Pod) {
			s := &p.Status.ContainerStatuses[0]
			s.LastTerminationState = s.State
			s.State = core.ContainerState{Waiting: &core.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		}), NodeStatus{}, Quarantine, CodeContainerUnknown, "client has not terminated"},
		{"a container that ran was forgotten by its runtime", Deleted, with(terminated(), func(p *core.Pod) {
			s := unknownToRuntime("client")
			s.ContainerID = "c3"
			p.Status.ContainerStatuses[0] = s
		}), NodeStatus{}, Quarantine, CodeContainerUnknown, "no longer knows"},
		{"the kubelet restarted, and the runtime forgot a container that ran", Deleted, with(
			terminated(), func(p *core.Pod) {
				s := unknownToRuntime("client")
				s.LastTerminationState.Terminated = &core.ContainerStateTerminated{
					Reason:   reasonStatusUnknown,
					ExitCode: 137,
				}
				p.Status.ContainerStatuses[0] = s
			}), NodeStatus{}, Quarantine, CodeContainerUnknown, "no longer knows"},
		{"a node returned after a power loss and found its containers terminated", Deleted, with(
			terminated(), func(p *core.Pod) {
				p.Status.ContainerStatuses[0].State.Terminated.Reason = "Unknown"
				p.Status.ContainerStatuses[0].State.Terminated.ExitCode = 255
			}), NodeStatus{}, Terminated, "", ""},
		{"a static pod", Deleted, with(terminated(), func(p *core.Pod) {
			p.Annotations = map[string]string{core.MirrorPodAnnotationKey: "x"}
		}), outOfService(), Quarantine, CodeContainerUnknown, "static"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			e := Evidence{Presence: c.presence, NodeStatus: c.node, NodeUID: nodeUID}
			if c.pod != nil {
				e.LastStatus = ReadPod(c.pod)
			}
			v := Decide(uid, e)
			require.Equal(t, c.kind, v.Kind, "%+v", v)
			require.Equal(t, c.code, v.Code, v.Detail)
			require.Contains(t, v.Detail, c.detail)
			require.Equal(t, c.kind == Terminated || c.kind == OutOfService, v.Kind.IsProof())
			if v.Kind == Quarantine {
				require.NotEmpty(t, v.Detail)
			}
		})
	}
}

func TestEvidenceOfOtherPodsProvesNothing(t *testing.T) {
	t.Parallel()
	for _, presence := range []Presence{Unknown, Present, Deleted, Gone, Replaced} {
		v := Decide("another", Evidence{
			Presence:   presence,
			LastStatus: ReadPod(terminated()),
			NodeStatus: outOfService(),
			NodeUID:    nodeUID,
		})
		require.False(t, v.Kind.IsProof(), "%v: %+v", presence, v)
		v = Decide("", Evidence{
			Presence:   presence,
			LastStatus: PodStatus{Terminated: true},
			NodeStatus: outOfService(),
			NodeUID:    nodeUID,
		})
		require.False(t, v.Kind.IsProof(), "%v: %+v", presence, v)
	}
}

func TestReadNode(t *testing.T) {
	t.Parallel()
	node := &core.Node{ObjectMeta: metav1.ObjectMeta{Name: nodeName, UID: nodeUID}}
	require.Equal(t, NodeStatus{Name: nodeName, UID: nodeUID, Known: true}, ReadNode(node))
	node.Status.Conditions = []core.NodeCondition{{Type: core.NodeReady, Status: core.ConditionUnknown}}
	node.Spec.Taints = []core.Taint{
		{Key: core.TaintNodeNotReady},
		{Key: core.TaintNodeOutOfService, Value: "nodeshutdown", Effect: core.TaintEffectNoExecute},
	}
	require.Equal(t, outOfService(), ReadNode(node))
	node.Status.Conditions[0].Status = core.ConditionTrue
	require.True(t, ReadNode(node).Ready)
}
