package pods

import (
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// TestObservationsAreNotRepeated applies decisions while evidence changes: a decision is not
// repeated, only proof ends a quarantine, and a code is never replaced by a less specific one.
func TestObservationsAreNotRepeated(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		s := newState(t, 1)
		pod := &core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: types.UID("u")}}
		s.allocate(pod, 1)
		for range rapid.IntRange(1, 8).Draw(rt, "steps") {
			a := s.allocation(pod)
			if a == nil {
				return
			}
			e := drawEvidence(rt)
			if a.GetNode() == e.LastStatus.Node {
				e.NodeUID = a.GetNodeUid()
			}
			identity := rapid.SampledFrom([]string{"k", "k", "k", "other"}).Draw(rt, "identity")
			v := podproof.Decide("u", e)
			o := newObservation(a, e, v, identity)
			if o == nil {
				continue
			}
			o.WaitMs = 1000
			s.do(fsmpb.NewCommand(&fsmpb.ObservePods{KubernetesUid: identity, Pods: []*fsmpb.PodObservation{o}}))
			now := s.allocation(pod)
			require.NotNil(rt, now, "no proof frees at once here")
			require.Equal(rt, v.Kind.IsProof(), now.GetProof() != nil, "%+v", v)
			if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
				require.GreaterOrEqual(rt, specificity(now.GetCode()), specificity(a.GetCode()))
			}
			if v.Kind == podproof.OutOfService {
				require.Equal(rt, a.GetNodeUid(), e.NodeStatus.UID, "it is the machine on record that is off")
			}
			require.Nil(rt, newObservation(now, e, v, identity), "the state knows it")
			require.NoError(rt, s.View().Check())
		}
	})
}

func drawEvidence(t *rapid.T) podproof.Evidence {
	e := podproof.Evidence{
		Presence: podproof.Presence(rapid.IntRange(0, int(podproof.Replaced)).Draw(t, "presence")),
		LastStatus: podproof.PodStatus{
			Namespace:             "ns",
			Name:                  "p",
			UID:                   rapid.SampledFrom([]string{"u", "u", "u", "v"}).Draw(t, "uid"),
			Node:                  rapid.SampledFrom([]string{"machine", "machine", "elsewhere", ""}).Draw(t, "node"),
			Deleting:              rapid.Bool().Draw(t, "deleting"),
			TerminalPhase:         rapid.Bool().Draw(t, "terminal"),
			GarbageCollected:      rapid.Bool().Draw(t, "collected"),
			ToleratesOutOfService: rapid.Bool().Draw(t, "endures"),
			UnprovenReason:        "doubt",
		},
		NodeStatus: podproof.NodeStatus{
			Name: "machine", UID: rapid.SampledFrom([]string{"m", "m", "n", ""}).Draw(t, "node UID"), Known: true,
			Ready: rapid.Bool().Draw(t, "ready"), OutOfService: rapid.Bool().Draw(t, "out of service"),
		},
	}
	e.LastStatus.Terminated = e.LastStatus.Deleting && e.LastStatus.TerminalPhase &&
		rapid.IntRange(0, 3).Draw(t, "ended") == 0
	return e
}

// TestPodsOfAnotherCluster is about pods of another Kubernetes cluster than the connected one.
func TestPodsOfAnotherCluster(t *testing.T) {
	t.Parallel()
	s := newState(t, 2)
	pod := func(uid string) *core.Pod {
		return &core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: types.UID(uid)}}
	}
	s.allocate(pod("u"), 1)
	seen := &fsmpb.PodObservation{
		Kind:  fsmpb.PodObservation_KIND_SEEN,
		Pod:   &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "u"},
		Fence: s.allocation(pod("u")).GetFence(),
		Node:  "machine",
	}
	s.do(fsmpb.NewCommand(&fsmpb.ObservePods{KubernetesUid: "k", Pods: []*fsmpb.PodObservation{seen}}))
	a := s.allocation(pod("u"))
	require.Nil(t, otherClusterObservation(s.View(), a, "k"))
	require.Nil(t, otherClusterObservation(s.View(), a, "other"), "no pod waits: the address may be wrong")
	s.allocate(pod("v"), 1)
	require.Nil(t, otherClusterObservation(s.View(), a, "k"))
	o := otherClusterObservation(s.View(), a, "other")
	require.Equal(t, podproof.CodeOtherKubernetes, o.GetCode())
	deleted := podproof.Evidence{Presence: podproof.Gone}
	require.Nil(t, newObservation(a, deleted, podproof.Decide("u", deleted), "other"))
	require.NotNil(t, newObservation(a, deleted, podproof.Decide("u", deleted), "k"))
}

// TestPodOnUnreachableNode is about a pod that is being deleted, but whose Kubernetes node is
// silent.
func TestPodOnUnreachableNode(t *testing.T) {
	t.Parallel()
	s := newState(t, 2)
	s.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	keystores := &core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "keystores", UID: "u"}}
	remote := &core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "remote", UID: "u"}}
	s.allocate(keystores, 1)
	s.do(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
		Pod: &fsmpb.Pod{Namespace: "ns", Name: "remote", Uid: "u"}, Keys: 1, PoolOnly: true,
	}))
	for _, pod := range []*core.Pod{keystores, remote} {
		e := podproof.Evidence{
			Presence:   podproof.Present,
			LastStatus: podproof.PodStatus{Namespace: "ns", Name: pod.Name, UID: "u", Node: "machine", Deleting: true},
			NodeStatus: podproof.NodeStatus{Name: "machine", UID: "m", Known: true},
		}
		o := newObservation(s.allocation(pod), e, podproof.Decide("u", e), "k")
		s.do(fsmpb.NewCommand(&fsmpb.ObservePods{KubernetesUid: "k", Pods: []*fsmpb.PodObservation{o}}))
	}
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_HELD,
		s.allocation(keystores).GetState(), "it may still sign")
	require.Nil(t, s.allocation(remote), "the remote signer refuses it")
	require.Equal(t, uint64(1), s.View().Meta().GetKeyCounts()[fsmpb.KeyState_KEY_STATE_FREE])
}
