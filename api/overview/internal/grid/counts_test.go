package grid

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChanceExplainsAFewLosses(t *testing.T) {
	t.Parallel()
	for expected, mostLost := range map[int]int{2: 1, 5: 2, 24: 3, 500: 11, 100_000: 2001} {
		require.False(t, IsBeyondChance(expected, expected), expected)
		require.False(t, IsBeyondChance(expected-mostLost, expected), expected)
		require.True(t, IsBeyondChance(expected-mostLost-1, expected), expected)
	}
	require.False(t, IsBeyondChance(0, 0))
	require.False(t, IsBeyondChance(0, 1))
}
