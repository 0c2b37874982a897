package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGCPercentFollowsTheHeap(t *testing.T) {
	t.Parallel()
	for live, want := range map[uint64]int{
		0: maxGCPercent, 1 << 20: maxGCPercent, 16 << 20: 800, 128 << 20: 100, 1 << 30: 100,
	} {
		require.Equal(t, want, gcPercentFor(live), live)
	}
}
