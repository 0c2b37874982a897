package sleep

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoffDoublesUpToItsMaximum(t *testing.T) {
	t.Parallel()
	const longest = 5 * time.Second
	for failures, seconds := range map[int]int{0: 1, 1: 1, 2: 2, 3: 4, 4: 5, 200: 5} {
		require.Equal(t, time.Duration(seconds)*time.Second, PauseAfter(failures, time.Second, longest), failures)
	}
	require.Equal(t, longest, PauseAfter(1, time.Hour, longest))
}
