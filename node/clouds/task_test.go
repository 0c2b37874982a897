package clouds

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A plan that withdraws permissions is applied without waiting for the next retry.
func TestChangedPlanEndsTheBackoff(t *testing.T) {
	t.Parallel()
	l := &cloudTask{planChanged: make(chan struct{}, 1), wanted: 1}
	l.planChangedLocked(1)
	require.Empty(t, l.planChanged, "it is the same plan")
	l.planChangedLocked(2)
	l.planChangedLocked(3)
	require.False(t, l.pause(t.Context(), time.Hour, nil))
	require.True(t, l.pause(t.Context(), time.Millisecond, nil))
}
