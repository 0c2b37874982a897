package pods

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

func TestEventsAreRepeatedWhileTheStateLasts(t *testing.T) {
	t.Parallel()
	s := newState(t, 1)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	w, err := New(Config{
		Kubernetes: &rest.Config{Host: "https://127.0.0.1:1"},
		View:       s.View,
		now:        func() time.Time { return now },
	})
	require.NoError(t, err)
	quarantined := &fsmpb.Allocation{
		Pod: &fsmpb.Pod{Namespace: "n", Name: "a", Uid: "a"}, State: fsmpb.AllocationState_ALLOCATION_STATE_RESTING,
	}
	stuck := &fsmpb.Allocation{Pod: &fsmpb.Pod{Namespace: "n", Name: "b", Uid: "b"}}
	events := newKeyEvents(w)
	minutes := map[string][]int{}
	for minute := range 120 {
		events.begin()
		if minute < 70 {
			events.update(s.View(), quarantined)
			events.updateTerminating(stuck, podproof.Decision{Kind: podproof.Terminating, Code: "node-unreachable"})
		}
		events.end(s.View())
		for len(w.poster.queue) > 0 {
			e := <-w.poster.queue
			minutes[e.Reason] = append(minutes[e.Reason], minute)
		}
		now = now.Add(time.Minute)
	}
	require.Equal(t,
		map[string][]int{EventKeysRest: {20, 40, 60}, EventKeysHeld: {0, 20, 40, 60}, EventKeysFree: {70}}, minutes)
}
