package podproof

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
)

// drawPod returns a pod in any state, most of which never occur.
func drawPod(t *rapid.T) *core.Pod {
	p := &core.Pod{}
	p.UID = types.UID(rapid.SampledFrom([]string{uid, uid, uid, "", "other"}).Draw(t, "uid"))
	p.Spec.NodeName = rapid.SampledFrom([]string{nodeName, nodeName, ""}).Draw(t, "node")
	if rapid.IntRange(0, 3).Draw(t, "deleting") > 0 {
		deleting(p)
	}
	p.Status.Phase = rapid.SampledFrom([]core.PodPhase{
		core.PodFailed, core.PodSucceeded, core.PodRunning, core.PodPending, core.PodUnknown, "",
	}).Draw(t, "phase")
	p.Status.Conditions = []core.PodCondition{{
		Type: core.ContainersReady, Status: core.ConditionFalse,
		Reason: rapid.SampledFrom([]string{reasonPodFailed, reasonPodCompleted, "ContainersNotReady"}).Draw(t, "ready"),
	}}
	list := func(label string) (statuses []core.ContainerStatus, names []string) {
		for i := range rapid.IntRange(0, 2).Draw(t, label) {
			name := fmt.Sprint(label, i)
			names = append(names, name)
			switch rapid.IntRange(0, 7).Draw(t, name) {
			case 0:
				statuses = append(statuses, running(name, name))
			case 1:
				statuses = append(statuses, waiting(name, "ContainerCreating"))
			case 2:
				statuses = append(statuses, unknownToRuntime(name))
			case 3:
			default:
				statuses = append(statuses, exited(name, name, 0))
			}
		}
		return statuses, names
	}
	var names []string
	p.Status.InitContainerStatuses, names = list("i")
	if true {
		for _, n := range names {
			p.Spec.InitContainers = append(p.Spec.InitContainers, core.Container{Name: n})
		}
	}
	p.Status.ContainerStatuses, names = list("c")
	if true {
		for _, n := range names {
			p.Spec.Containers = append(p.Spec.Containers, core.Container{Name: n})
		}
	}
	p.Status.EphemeralContainerStatuses, names = list("e")
	if true {
		for _, n := range names {
			p.Spec.EphemeralContainers = append(p.Spec.EphemeralContainers,
				core.EphemeralContainer{EphemeralContainerCommon: core.EphemeralContainerCommon{Name: n}})
		}
	}
	return p
}

// TestProofRequirements is a second formulation of what proof of termination requires.
func TestProofRequirements(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := drawPod(t)
		presence := Presence(rapid.IntRange(int(Unknown), int(Replaced)).Draw(t, "presence"))
		v := Decide(uid, Evidence{Presence: presence, LastStatus: ReadPod(p)})
		if v.Kind != Terminated {
			require.NotEqual(t, OutOfService, v.Kind)
			return
		}
		require.Equal(t, uid, string(p.UID))
		require.NotNil(t, p.DeletionTimestamp)
		require.NotEqual(t, Unknown, presence)
		if p.Spec.NodeName == "" {
			require.Equal(t, Deleted, presence)
			require.Empty(t, p.Status.ContainerStatuses)
			return
		}
		require.Contains(t, []core.PodPhase{core.PodFailed, core.PodSucceeded}, p.Status.Phase)
		all := append(append(append([]core.ContainerStatus{}, p.Status.InitContainerStatuses...),
			p.Status.ContainerStatuses...),
			p.Status.EphemeralContainerStatuses...)
		require.Len(t, all, len(p.Spec.InitContainers)+len(p.Spec.Containers)+len(p.Spec.EphemeralContainers))
		for _, s := range all {
			require.Nil(t, s.State.Running)
			require.True(t, s.State.Terminated != nil || s.ContainerID == "")
		}
	})
}

// changesWithoutProof returns changes of one field each after which a terminated pod is no longer
// proven to be.
func changesWithoutProof() map[string]func(*core.Pod) {
	list := map[string]func(*core.Pod){
		"uid":       func(p *core.Pod) { p.UID = "other" },
		"deletion":  func(p *core.Pod) { p.DeletionTimestamp = nil },
		"running":   phaseOf(core.PodRunning),
		"pending":   phaseOf(core.PodPending),
		"unknown":   phaseOf(core.PodUnknown),
		"new phase": phaseOf("Ended"),
		"no phase":  phaseOf(""),
		"node":      func(p *core.Pod) { p.Spec.NodeName = "" },
		"mirror":    func(p *core.Pod) { p.Annotations = map[string]string{core.MirrorPodAnnotationKey: ""} },
		"collector": byPodGC,
		"word":      condition("ContainersNotReady"),
		"ready":     func(p *core.Pod) { p.Status.Conditions[0].Status = core.ConditionTrue },
		"condition": func(p *core.Pod) { p.Status.Conditions = nil },
		"container": func(p *core.Pod) { p.Spec.Containers = append(p.Spec.Containers, core.Container{Name: "more"}) },
		"another status": func(p *core.Pod) {
			p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, exited("other", "c9", 0))
		},
		"twice": func(p *core.Pod) {
			p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, running("client", "c9"))
		},
		"renamed": func(p *core.Pod) { p.Spec.InitContainers[0].Name = "renamed" },
	}
	of := map[string]func(*core.Pod) []core.ContainerStatus{
		"init":      func(p *core.Pod) []core.ContainerStatus { return p.Status.InitContainerStatuses },
		"sidecar":   func(p *core.Pod) []core.ContainerStatus { return p.Status.InitContainerStatuses[1:] },
		"regular":   func(p *core.Pod) []core.ContainerStatus { return p.Status.ContainerStatuses },
		"ephemeral": func(p *core.Pod) []core.ContainerStatus { return p.Status.EphemeralContainerStatuses },
	}
	for kind, get := range of {
		for what, change := range map[string]func(*core.ContainerStatus){
			"runs":        func(s *core.ContainerStatus) { s.State.Running = &core.ContainerStateRunning{} },
			"waits":       func(s *core.ContainerStatus) { s.State.Waiting = &core.ContainerStateWaiting{} },
			"no end":      func(s *core.ContainerStatus) { s.State.Terminated = nil },
			"unknown":     func(s *core.ContainerStatus) { s.State.Terminated.Reason = reasonStatusUnknown },
			"another one": func(s *core.ContainerStatus) { s.ContainerID = "another" },
			"other end":   func(s *core.ContainerStatus) { s.State.Terminated.ContainerID = "another" },
			"no end's ID": func(s *core.ContainerStatus) { s.State.Terminated.ContainerID = "" },
			"no time":     func(s *core.ContainerStatus) { s.State.Terminated.FinishedAt.Reset() },
			"name":        func(s *core.ContainerStatus) { s.Name = "else" },
		} {
			list[kind+" "+what] = func(p *core.Pod) { change(&get(p)[0]) }
		}
	}
	return list
}

// TestEachRequirementOfProof changes one field of a pod that provably terminated.
func TestEachRequirementOfProof(t *testing.T) {
	t.Parallel()
	require.Equal(t, Terminated, Decide(uid, Evidence{Presence: Present, LastStatus: ReadPod(terminated())}).Kind)
	for name, change := range changesWithoutProof() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, presence := range []Presence{Present, Deleted, Gone, Replaced} {
				v := Decide(uid, Evidence{Presence: presence, LastStatus: ReadPod(with(terminated(), change))})
				require.False(t, v.Kind.IsProof(), "%+v", v)
			}
		})
	}
}

// TestEachRequirementOfOutOfService changes one condition of the proof by a switched-off Kubernetes
// node.
func TestEachRequirementOfOutOfService(t *testing.T) {
	t.Parallel()
	good := Evidence{
		Presence:   Deleted,
		LastStatus: ReadPod(with(validator(), deleting)),
		NodeStatus: outOfService(),
		NodeUID:    nodeUID,
	}
	require.Equal(t, OutOfService, Decide(uid, good).Kind)
	for name, change := range map[string]func(*Evidence){
		"taint":    func(e *Evidence) { e.NodeStatus.OutOfService = false },
		"ready":    func(e *Evidence) { e.NodeStatus.Ready = true },
		"known":    func(e *Evidence) { e.NodeStatus.Known = false },
		"machine":  func(e *Evidence) { e.NodeStatus.Name = "node-2" },
		"its UID":  func(e *Evidence) { e.NodeStatus.UID = "new" },
		"recorded": func(e *Evidence) { e.NodeUID = "old" },
		"UID":      func(e *Evidence) { e.NodeUID = "" },
		"no UIDs": func(e *Evidence) {
			e.NodeUID = ""
			e.NodeStatus.UID = ""
		},
		"node": func(e *Evidence) { e.LastStatus.Node = "node-2" },
		"no node": func(e *Evidence) {
			e.LastStatus.Node = ""
			e.NodeStatus.Name = ""
			e.LastStatus.Deleting = false
		},
		"uid":       func(e *Evidence) { e.LastStatus.UID = "other" },
		"tolerates": func(e *Evidence) { e.LastStatus.ToleratesOutOfService = true },
		"mirror":    func(e *Evidence) { e.LastStatus.Mirror = true },
		"unknown":   func(e *Evidence) { e.Presence = Unknown },
		"running": func(e *Evidence) {
			e.LastStatus = ReadPod(validator())
			e.Presence = Present
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := good
			change(&e)
			require.False(t, Decide(uid, e).Kind.IsProof())
		})
	}
}
