//go:build integration

package upgrade

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
)

// All nodes are upgraded under load with a held feature level, and all return to the last release.
// If that has the present level, nothing is held, so earlier releases are tested too, back to the
// last one with a lower level.
func TestUpgradeWithHeldLevelIsRolledBack(t *testing.T) {
	t.Parallel()
	for _, from := range slices.Backward(releases) {
		t.Run(from.name(), func(t *testing.T) {
			t.Parallel()
			takeUpgradeBack(t, from)
		})
		if from.level < fsm.FeatureLevel {
			break
		}
	}
}

func takeUpgradeBack(t *testing.T, from release) {
	t.Helper()
	held := from.level
	if held == fsm.FeatureLevel {
		held = 0
	}
	r := newRolling(t, from, fmt.Sprint("KEYSTEWARD_MAX_FEATURE_LEVEL=", from.level))
	require.Eventually(t, func() bool { return r.level() == from.level }, patience, 50*time.Millisecond)
	r.older = from.level
	l := r.load(3)
	r.signUnderLoad(l)
	r.createPools()
	for _, program := range []string{r.newer, from.program(t)} {
		r.nodes.Use(program)
		for i := range members {
			r.restart(i)
			r.awaitAllocations(l)
		}
		r.usePools()
		r.requireSameHash()
		require.Equal(t, from.level, r.level())
		if program == r.newer {
			require.Eventually(t, func() bool {
				o, err := r.client.Overview(t.Context())
				return err == nil && o.Cluster.HeldFeatureLevel == held
			}, patience, 50*time.Millisecond)
		}
	}
	l.wait()
	require.NoError(t, l.failed)
}
