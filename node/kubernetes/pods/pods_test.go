//go:build integration

package pods

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

const (
	terminated   = fsmpb.Proof_KIND_POD_TERMINATED
	outOfService = fsmpb.Proof_KIND_OUT_OF_SERVICE
)

// TestPodTerminationOnRealKubernetes creates and terminates pods in a real Kubernetes cluster,
// where the test acts as kubelet.
func TestPodTerminationOnRealKubernetes(t *testing.T) {
	t.Parallel()
	cluster := kubetest.Start(t)
	state := newState(t, 4*len(ways))
	w := state.watch(cluster.Admin)
	state.lead(w)
	awaitSynced(t, w)
	n := 0
	for name, way := range ways {
		n++
		ns := fmt.Sprintf("ns-%d", n)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			way(&scene{state: state, kube: newKube(t, cluster), t: t}, ns)
		})
	}
	for name, test := range map[string]func(*testing.T, *kubetest.Cluster){
		"lists nothing":              testContradiction,
		"permissions":                testForbidden,
		"namespaces":                 testNamespaces,
		"leaders":                    testLeaders,
		"node is back":               testReturnedNode,
		"node returns during a read": testNodeReturnsDuringRead,
		"abandoned requests":         testAbandoned,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, cluster)
		})
	}
}

type scene struct {
	*state
	*kube
	t         testing.TB
	sentinels int
}

func (s *scene) holder(namespace string, changes ...func(*core.Pod)) *core.Pod {
	s.t.Helper()
	pod := s.run(namespace, "validator-0", changes...)
	s.allocate(pod, 2)
	return pod
}

func on(node string) func(*core.Pod) { return func(p *core.Pod) { p.Spec.NodeName = node } }

var ways = map[string]func(*scene, string){
	"terminated": func(s *scene, ns string) {
		pod := s.holder(ns)
		eventually(s.t, func() bool { return s.allocation(pod).GetNode() == "machine" }, "its node should be recorded")
		require.NotEmpty(s.t, s.allocation(pod).GetKubernetesUid())
		s.remove(pod, 30)
		s.report(s.get(pod)) // an update while it terminates
		s.requireHeld(s.t, pod)
		before := s.View().Meta().GetClusterTimeMs() // Other subtests advance this clock.
		s.end(pod)
		s.awaitProof(pod, terminated)
		waitBegan := s.allocation(pod).GetFreeAtMs() - uint64(time.Minute.Milliseconds())
		require.GreaterOrEqual(s.t, waitBegan, before)
		require.LessOrEqual(s.t, waitBegan, s.View().Meta().GetClusterTimeMs())
		eventually(s.t, func() bool { return s.events(pod)[EventKeysProven] != "" }, "an Event should report it")
	},
	"terminated by its last object only": func(s *scene, ns string) {
		pod := s.holder(ns)
		s.report(stopped(s.get(pod))) // evicted: terminal phase, but not deleted
		s.requireHeld(s.t, pod)
		s.remove(pod, 30) // the API server immediately deletes pods with a terminal phase
		s.awaitProof(pod, terminated)
	},
	"validator never started": func(s *scene, ns string) {
		pod := s.holder(ns)
		pod = s.get(pod)
		pod.Status.Phase = core.PodPending
		pod.Status.Conditions = []core.PodCondition{
			{Type: core.ContainersReady, Status: core.ConditionFalse, Reason: "ContainersNotReady"},
		}
		pod.Status.ContainerStatuses = nil
		for _, c := range pod.Spec.Containers {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, core.ContainerStatus{
				Name:  c.Name,
				State: core.ContainerState{Waiting: &core.ContainerStateWaiting{Reason: "ImagePullBackOff"}},
			})
		}
		pod = s.report(pod)
		s.remove(pod, 30)
		pod = s.get(pod)
		pod.Status.Phase = core.PodFailed
		for i := range pod.Status.ContainerStatuses {
			pod.Status.ContainerStatuses[i].State = core.ContainerState{
				Terminated: &core.ContainerStateTerminated{Reason: "ContainerStatusUnknown", ExitCode: 137},
			}
		}
		s.report(pod)
		s.remove(pod, 0)
		s.awaitProof(pod, terminated)
	},
	"a pod that was never bound": func(s *scene, ns string) {
		pod := s.create(ns, "validator-0", on(""))
		s.allocate(pod, 2)
		s.remove(pod, 30)
		s.awaitProof(pod, terminated)
	},
	"force-deleted": func(s *scene, ns string) {
		pod := s.holder(ns)
		eventually(s.t, func() bool { return s.allocation(pod).GetNode() != "" }, "it should be seen")
		s.remove(pod, 0)
		s.awaitQuarantine(s.t, pod, podproof.CodeForceDeleted)
		next := s.run(ns, "validator-0")
		s.allocate(next, 2)
		eventually(s.t, func() bool {
			return s.events(pod)[EventKeysRest] != "" && s.events(next)[EventKeysWaiting] != ""
		},
			"both pods should get Events")
		require.Contains(s.t, s.events(pod)[EventKeysRest], "--confirm-stopped")
		require.Contains(s.t, s.events(next)[EventKeysWaiting], string(pod.UID))
		s.requireNothingNew(pod)
		require.Equal(s.t, podproof.CodeForceDeleted, s.allocation(pod).GetCode(),
			"the code is not replaced by a less specific one")
	},
	"removed by the pod garbage collector": func(s *scene, ns string) {
		pod := s.holder(ns)
		pod = s.get(pod)
		pod.Status.Phase = core.PodFailed
		pod.Status.Conditions = append(pod.Status.Conditions, core.PodCondition{
			Type:    core.DisruptionTarget,
			Status:  core.ConditionTrue,
			Reason:  "DeletionByPodGC",
			Message: "PodGC: node no longer exists",
		})
		s.report(pod)
		s.remove(pod, 0)
		s.awaitQuarantine(s.t, pod, podproof.CodeCollected)
		eventually(s.t, func() bool { return s.events(pod)[EventKeysRest] != "" }, "an Event should report it")
		require.NotContains(s.t, s.events(pod)[EventKeysRest], "taint", "a deleted node cannot be tainted")
	},
	"container status unknown": func(s *scene, ns string) {
		pod := s.holder(ns)
		s.remove(pod, 30)
		pod = stopped(s.get(pod))
		pod.Status.ContainerStatuses[1].State.Terminated.Reason = "ContainerStatusUnknown"
		s.report(pod)
		s.awaitQuarantine(s.t, pod, podproof.CodeContainerUnknown)
		s.remove(pod, 0)
		s.requireNothingNew(pod)
	},
	"node not ready, then back": func(s *scene, ns string) {
		s.node(ns, core.ConditionTrue)
		pod := s.holder(ns, on(ns))
		s.awaitNode(pod)
		s.node(ns, core.ConditionUnknown, core.TaintNodeUnreachable)
		s.remove(pod, 30)
		eventually(s.t, func() bool { return s.events(pod)[EventKeysHeld] != "" },
			"an Event should say what it waits for")
		require.Contains(s.t, s.events(pod)[EventKeysHeld], "out-of-service on Kubernetes node "+ns)
		s.requireHeld(s.t, pod)
		eventually(s.t, func() bool { return s.allocation(pod).GetCode() == podproof.CodeNodeUnreachable },
			"the state should have the reason, too")
		s.node(ns, core.ConditionTrue)
		eventually(s.t, func() bool { return s.allocation(pod).GetCode() == "" }, "the reason should be removed")
		s.node(ns, core.ConditionUnknown, core.TaintNodeUnreachable)
		eventually(s.t, func() bool { return s.allocation(pod).GetCode() == podproof.CodeNodeUnreachable }, "again")
		s.node(ns, core.ConditionTrue)
		s.end(pod)
		s.awaitProof(pod, terminated)
	},
	"node out of service": func(s *scene, ns string) {
		s.node(ns, core.ConditionTrue)
		pod := s.holder(ns, on(ns))
		s.awaitNode(pod)
		s.node(ns, core.ConditionUnknown, core.TaintNodeUnreachable, core.TaintNodeOutOfService)
		s.requireNothingNew(pod)
		s.requireHeld(s.t, pod)
		s.remove(pod, 30)
		s.awaitProof(pod, outOfService)
	},
	"force-deleted, then node out of service": func(s *scene, ns string) {
		s.node(ns, core.ConditionUnknown)
		pod := s.holder(ns, on(ns))
		s.awaitNode(pod)
		s.remove(pod, 0)
		s.awaitQuarantine(s.t, pod, podproof.CodeForceDeleted)
		s.node(ns, core.ConditionUnknown, core.TaintNodeOutOfService)
		s.awaitProof(pod, outOfService)
	},
	"force-deleted, then a new node of the same name out of service": func(s *scene, ns string) {
		s.node(ns, core.ConditionUnknown)
		pod := s.holder(ns, on(ns))
		s.awaitNode(pod)
		s.remove(pod, 0)
		s.awaitQuarantine(s.t, pod, podproof.CodeForceDeleted)
		require.NoError(s.t, s.client.Nodes().Delete(context.Background(), ns, metav1.DeleteOptions{}))
		s.node(ns, core.ConditionUnknown, core.TaintNodeOutOfService)
		s.requireNothingNew(pod)
		require.NotEqual(s.t, s.nodeUID(ns), s.allocation(pod).GetNodeUid())
		next := s.run(ns, "validator-1", on(ns))
		s.allocate(next, 1)
		eventually(s.t, func() bool { return s.allocation(next).GetNodeUid() == s.nodeUID(ns) },
			"the UID of the new node should be recorded")
		s.remove(next, 30)
		s.awaitProof(next, outOfService) // so the taint was checked
		s.requireNothingNew(pod)
	},
	"tolerates the out-of-service taint": func(s *scene, ns string) {
		s.node(ns, core.ConditionUnknown, core.TaintNodeOutOfService)
		pod := s.holder(ns, on(ns), func(p *core.Pod) {
			p.Spec.Tolerations = []core.Toleration{{Operator: core.TolerationOpExists}}
		})
		s.remove(pod, 0)
		s.awaitQuarantine(s.t, pod, podproof.CodeForceDeleted)
		s.requireNothingNew(pod)
	},
	"released while it runs": func(s *scene, ns string) {
		pod := s.holder(ns)
		s.do(fsmpb.NewCommand(&fsmpb.Release{
			Namespace: ns,
			Pod:       pod.Name,
			PodUid:    string(pod.UID),
			Fence:     s.allocation(pod).GetFence(),
			Code:      podproof.CodeReleased,
		}))
		s.awaitQuarantine(s.t, pod, podproof.CodeReleased)
		s.requireNothingNew(pod)
		eventually(s.t, func() bool { return s.events(pod)[EventKeysRest] != "" }, "an Event should report it")
		require.Contains(s.t, s.events(pod)[EventKeysRest], "kubectl delete pod -n "+ns+" validator-0")
		s.remove(pod, 30)
		s.end(pod)
		s.awaitProof(pod, terminated)
	},
	"never observed": func(s *scene, ns string) {
		pod := &core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "validator-0", UID: "never-there"}}
		s.allocate(pod, 2)
		s.awaitQuarantine(s.t, pod, podproof.CodeGone)
		next := s.run(ns, "validator-0")
		s.requireNothingNew(pod)
		require.NotEqual(s.t, pod.UID, next.UID)
	},
	"replaced": func(s *scene, ns string) {
		next := s.run(ns, "validator-0")
		pod := &core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "validator-0", UID: "earlier"}}
		s.allocate(pod, 2)
		s.awaitQuarantine(s.t, pod, podproof.CodeReplaced)
		require.NotEqual(s.t, pod.UID, next.UID)
	},
	"lease expires": func(s *scene, ns string) {
		pod := s.holder(ns)
		s.do(fsmpb.NewCommand(&fsmpb.RenewLease{
			Pod: &fsmpb.Pod{Namespace: ns, Name: pod.Name, Uid: string(pod.UID)}, DurationMs: 1000, WaitMs: 1 << 40,
		}))
		eventually(s.t, func() bool { return s.allocation(pod).GetNode() != "" }, "it should be seen")
		s.tick(2 * time.Second)
		eventually(s.t, func() bool { return s.events(pod)[EventLeaseRanOut] != "" }, "an Event should report it")
		require.Contains(s.t, s.events(pod)[EventLeaseRanOut], "kubectl delete pod -n "+ns+" validator-0")
	},
}

// requireNothingNew checks that no further decision follows: another pod's termination, which comes
// later on the same watch, reaches the state first.
func (s *scene) requireNothingNew(pod *core.Pod) {
	s.t.Helper()
	before := s.allocation(pod)
	s.sentinels++
	other := s.run(pod.Namespace, fmt.Sprintf("sentinel-%d", s.sentinels), on("another"))
	s.allocate(other, 1)
	s.remove(other, 30)
	s.end(other)
	s.awaitProof(other, terminated)
	now := s.allocation(pod)
	require.Nil(s.t, now.GetProof())
	require.Equal(s.t, before.GetCode(), now.GetCode())
	require.Equal(s.t, before.GetState(), now.GetState())
}

func (k *kube) nodeUID(name string) string {
	k.t.Helper()
	node, err := k.client.Nodes().Get(context.Background(), name, metav1.GetOptions{})
	require.NoError(k.t, err)
	return string(node.UID)
}

// awaitNode waits until the pod's Kubernetes node is recorded.
func (s *scene) awaitNode(pod *core.Pod) {
	s.t.Helper()
	uid := s.nodeUID(pod.Spec.NodeName)
	eventually(s.t, func() bool { return s.allocation(pod).GetNodeUid() == uid },
		"the node of %s/%s should be recorded",
		pod.Namespace, pod.Name)
}
