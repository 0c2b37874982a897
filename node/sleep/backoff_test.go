package sleep

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoffDoublesUpToItsMaximum(t *testing.T) {
	t.Parallel()
	b := Backoff{First: time.Second, Max: 5 * time.Second}
	for _, seconds := range []float64{1, 2, 4} {
		require.InDelta(t, seconds, b.Next().Seconds(), 0)
	}
	for range 200 {
		require.Equal(t, b.Max, b.Next(), "the pause must not overflow")
	}
	b.Reset()
	require.Equal(t, b.First, b.Next())
}
