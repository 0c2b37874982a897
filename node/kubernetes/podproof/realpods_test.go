package podproof

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
)

// realPod reads a pod as a real Kubernetes cluster returned it.
func realPod(t *testing.T, name string) *core.Pod {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".json"))
	require.NoError(t, err)
	pod := &core.Pod{}
	require.NoError(t, json.Unmarshal(text, pod))
	return pod
}

// TestProofOfRecordedRealPods decides about pods of a real Kubernetes cluster; testdata/README.md
// says what happened to each.
func TestProofOfRecordedRealPods(t *testing.T) {
	t.Parallel()
	present := func(code string, kind Kind) [2]any { return [2]any{kind, code} }
	want := map[string][2]any{
		"running":                         present("", Nothing),
		"running-being-deleted":           present("", Terminating),
		"unreachable-being-deleted":       present(CodeNodeUnreachable, Terminating),
		"collected-out-of-service-failed": present(CodeContainerUnknown, Quarantine),

		"deleted":                present("", Terminated),
		"deleted-exit-code":      present("", Terminated),
		"deleted-killed":         present("", Terminated),
		"deleted-restarted":      present("", Terminated),
		"deleted-crash-looping":  present("", Terminated),
		"deleted-ephemeral":      present("", Terminated),
		"deleted-init-failed":    present("", Terminated),
		"deleted-in-init":        present("", Terminated),
		"deleted-image-missing":  present("", Terminated),
		"deleted-volume-missing": present("", Terminated),
		"deleted-unscheduled":    present("", Terminated),
		"deleted-completed":      present("", Terminated),
		"deleted-failed":         present("", Terminated),
		"evicted":                present("", Terminated),
		"unreachable-came-back":  present("", Terminated),
		// the kubelet had seen that it was killed
		"deleted-container-removed": present("", Terminated),
		"force-deleted":             present(CodeForceDeleted, Quarantine),
		"unreachable-force-deleted": present(CodeForceDeleted, Quarantine),
		"collected-out-of-service":  present(CodeContainerUnknown, Quarantine),
		"collected-node-deleted":    present(CodeCollected, Quarantine),
	}
	files, err := filepath.Glob("testdata/*.json")
	require.NoError(t, err)
	require.Len(t, files, len(want), "each file has its decision")
	for name, w := range want {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pod := realPod(t, name)
			e := Evidence{
				Presence:   Deleted,
				LastStatus: ReadPod(pod),
				NodeStatus: NodeStatus{Name: pod.Spec.NodeName, UID: nodeUID, Known: true},
				NodeUID:    nodeUID,
			}
			failedWithoutProof := strings.HasSuffix(name, "-failed") && w[0] == Quarantine
			if strings.HasPrefix(name, "running") || strings.HasSuffix(name, "-being-deleted") || failedWithoutProof {
				e.Presence = Present
			}
			if strings.HasPrefix(name, "running") {
				e.NodeStatus.Ready = true
			}
			v := Decide(string(pod.UID), e)
			is := [2]any{v.Kind, v.Code}
			require.Equal(t, w, is, "%+v\n%+v", v, e.LastStatus)

			// A pod that is being deleted, on a Kubernetes node that an operator declares switched
			// off.
			e.NodeStatus.OutOfService = true
			v = Decide(string(pod.UID), e)
			deletedOnLostNode := !e.NodeStatus.Ready && pod.DeletionTimestamp != nil
			require.Equal(t, w[0] == Terminated || deletedOnLostNode, v.Kind.IsProof(), "%+v", v)
		})
	}
}

// TestRealPodsWithoutDeletion removes the deletion timestamp from terminated pods.
func TestRealPodsWithoutDeletion(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"deleted", "deleted-image-missing", "deleted-completed", "evicted", "deleted-unscheduled",
	} {
		pod := realPod(t, name)
		pod.DeletionTimestamp = nil
		for _, presence := range []Presence{Present, Deleted, Gone, Replaced} {
			require.False(t,
				Decide(string(pod.UID), Evidence{Presence: presence, LastStatus: ReadPod(pod)}).Kind.IsProof(), name)
		}
	}
}

// TestOldStatusesAreNoProof uses statuses from before the deletion, with a phase that the kubelet
// did not set.
func TestOldStatusesAreNoProof(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"deleted-init-failed", "deleted-in-init"} {
		pod := realPod(t, name)
		for i := range pod.Status.Conditions {
			pod.Status.Conditions[i].ObservedGeneration = pod.Generation - 1
		}
		v := Decide(string(pod.UID), Evidence{Presence: Deleted, LastStatus: ReadPod(pod)})
		require.Equal(t, CodeContainerUnknown, v.Code, name)
	}
}
