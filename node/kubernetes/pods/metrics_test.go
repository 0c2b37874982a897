package pods

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// gaugeOf returns the value of a gauge with this label, or the sum over all labels; -1 if there is
// none.
func gaugeOf(t *testing.T, w *Watcher, name, label string) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(w.metrics))
	families, err := registry.Gather()
	require.NoError(t, err)
	sum := 0.0
	found := false
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && (label == "" || m.GetLabel()[0].GetValue() == label) {
				sum += m.GetGauge().GetValue()
				found = true
			}
		}
	}
	if !found {
		return -1
	}
	return sum
}

// TestMetricOfQuarantinedKeys counts keys in quarantine without proof, but no imported ones.
func TestMetricOfQuarantinedKeys(t *testing.T) {
	t.Parallel()
	s := newState(t, 5)
	w := unconnected(t, s, nil)
	s.imports(3) // they rest from before they were imported
	withProof := realisticPod(1)
	quarantined := realisticPod(2)
	s.allocate(withProof, 2)
	s.allocate(quarantined, 3)
	release := func(i int, proof *fsmpb.Proof) {
		a := s.allocation(realisticPod(i))
		s.do(fsmpb.NewCommand(&fsmpb.Release{
			Namespace: a.GetPod().GetNamespace(),
			Pod:       a.GetPod().GetName(),
			Fence:     a.GetFence(),
			Code:      podproof.CodeReleased,
			Proof:     proof,
			WaitMs:    60_000,
		}))
	}
	require.InDelta(t, -1, gaugeOf(t, w, "keysteward_keys_resting", ""), 0)
	w.metrics.begin(s.begin())
	require.InDelta(t, -1, gaugeOf(t, w, "keysteward_keys_resting", ""), 0, "no pod's keys are in quarantine")
	release(1, &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"})
	require.InDelta(t, -1, gaugeOf(t, w, "keysteward_keys_resting", ""), 0, "there is proof")
	require.InDelta(t, 2, gaugeOf(t, w, "keysteward_keys_proven", "operator"), 0)
	release(2, nil)
	require.InDelta(t, 3, gaugeOf(t, w, "keysteward_keys_resting", ""), 0)
	require.InDelta(t, 3, gaugeOf(t, w, "keysteward_keys_resting", podproof.CodeReleased), 0)
}
