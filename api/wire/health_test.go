package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNormalLossesAreAFewAndAMinority(t *testing.T) {
	t.Parallel()
	for expected, mostLost := range map[int]int{1: 0, 2: 0, 3: 1, 24: 1, 25: 2, 400: 9} {
		require.True(t, IsNormalLoss(expected-mostLost, expected), expected)
		require.False(t, IsNormalLoss(expected-mostLost-1, expected), expected)
	}
}

func TestVerdictCountsValidators(t *testing.T) {
	t.Parallel()
	counts := func(n ValidatorCounts, inQuarantine int64) string {
		keys := KeyFigures{Counts: map[string]int64{string(KeyStateResting): inQuarantine}}
		return Overview{Validators: n, Keys: keys}.Verdict().Counts
	}
	require.Equal(t, "498 of 500 validators attested in the last epoch; 4 are not known; 1 waits in quarantine",
		counts(ValidatorCounts{Attested: 498, Expected: 500, Unknown: 4}, 1))
	require.Equal(t, "0 of 1 validator attested in the last epoch", counts(ValidatorCounts{Expected: 1}, 0))
	require.Equal(t, "12 validators wait in quarantine", counts(ValidatorCounts{}, 12))
	require.Empty(t, counts(ValidatorCounts{}, 0))
}
