package pods

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// unconnected returns a watcher that is not connected.
func unconnected(t testing.TB, s *state, now func() time.Time) *Watcher {
	t.Helper()
	w, err := New(Config{Kubernetes: &rest.Config{Host: "https://127.0.0.1:1"}, View: s.View, now: now})
	require.NoError(t, err)
	return w
}

// realisticPod returns a pod of a realistic size.
func realisticPod(i int) *core.Pod {
	pod := &core.Pod{}
	pod.Namespace = "validators"
	pod.Name = fmt.Sprintf("validator-%d", i)
	pod.UID = types.UID(fmt.Sprintf("%036d", i))
	pod.Annotations = map[string]string{"kubectl.kubernetes.io/last-applied-configuration": strings.Repeat("x", 2000)}
	pod.Spec.NodeName = fmt.Sprintf("machine-%d", i%50)
	for j := range 4 {
		c := core.Container{Name: fmt.Sprintf("container-%d", j), Image: strings.Repeat("i", 100)}
		for k := range 20 {
			c.Env = append(c.Env, core.EnvVar{Name: fmt.Sprintf("NAME_%d", k), Value: strings.Repeat("v", 40)})
		}
		pod.Spec.Containers = append(pod.Spec.Containers, c)
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, core.ContainerStatus{
			Name:        c.Name,
			Image:       c.Image,
			ContainerID: strings.Repeat("c", 77),
			State:       core.ContainerState{Running: &core.ContainerStateRunning{}},
		})
	}
	pod.ManagedFields = []metav1.ManagedFieldsEntry{
		{Manager: "kubelet", FieldsV1: metav1.NewFieldsV1(strings.Repeat("f", 3000))},
	}
	pod.Status.Phase = core.PodRunning
	return pod
}

func TestMemoryPerPod(t *testing.T) { //nolint:paralleltest // it measures the heap
	const pods = 5000
	w := unconnected(t, newState(t, 1), nil)
	listWatch := w.listWatches[0]
	before := live()
	for i := range pods {
		text, err := realisticPod(i).Marshal() // as received
		require.NoError(t, err)
		pod := &core.Pod{}
		require.NoError(t, pod.Unmarshal(text))
		require.NoError(t, listWatch.store.Add(pod))
	}
	perPod := (live() - before) / pods
	t.Logf("%d bytes per pod", perPod)
	require.Less(t, perPod, int64(1024), "bytes per followed pod")
	require.Len(t, w.pods, pods)
	runtime.KeepAlive(w)
}

func live() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestRememberedPodsAreLimited(t *testing.T) {
	t.Parallel()
	s := newState(t, 2)
	now := time.Unix(1_000_000, 0)
	w := unconnected(t, s, func() time.Time { return now })
	holder := realisticPod(1)
	waits := realisticPod(2)
	s.allocate(holder, 2)
	deleted := func(pod *core.Pod) {
		w.listWatches[0].onEvent(watch.Event{Type: watch.Deleted, Object: pod})
	}
	deleted(holder)
	deleted(waits)
	for i := range 3 * maxUnreferenced {
		now = now.Add(time.Millisecond)
		deleted(realisticPod(100 + i))
		require.LessOrEqual(t, len(w.pastPods), 2*maxUnreferenced+2)
	}
	require.NotNil(t, w.pastPods[string(holder.UID)], "who holds keys is remembered")
	require.NotNil(t, w.pastPods[string(realisticPod(99+3*maxUnreferenced).UID)], "the latest is remembered")
	now = now.Add(keepUnreferenced + time.Second)
	w.forgetPastPodsLocked()
	require.Len(t, w.pastPods, 1)
	require.NotNil(t, w.pastPods[string(holder.UID)])
}

// TestPodsMissingFromList lists pods again: for missing ones only the last status is known.
func TestPodsMissingFromList(t *testing.T) {
	t.Parallel()
	s := newState(t, 2)
	w := unconnected(t, s, nil)
	holder := realisticPod(1)
	other := realisticPod(2)
	s.allocate(holder, 2)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, pod := range []*core.Pod{holder, other} {
		sight := podproof.ReadPod(pod)
		w.putPodLocked(&sight)
	}
	next := podproof.ReadPod(realisticPod(3))
	w.replacePodsLocked("", []*podproof.PodStatus{&next})
	require.Len(t, w.pods, 1)
	require.Len(t, w.pastPods, 1)
	m := w.pastPods[string(holder.UID)]
	require.False(t, m.deleted)
	require.Equal(t, "machine-1", m.last.Node)
}
