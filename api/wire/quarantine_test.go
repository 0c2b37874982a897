package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestVerdictCountsQuarantinedKeys(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	end := now.Add(20 * time.Minute)
	for ending, q := range map[string]QuarantineFigures{
		"": {},
		" until about 2027-01-04T12:20:00Z (in 20 min)": {Keys: 5, EndsAt: end},
		" until an operator confirms":                   {Keys: 5, Unconfirmed: 5},
		", 3 until about 2027-01-04T12:20:00Z (in 20 min), 1 until their checks pass (see keysteward keys show)": {
			Keys: 4, Delayed: 1, EndsAt: end,
		},
	} {
		keys := KeyFigures{Counts: map[string]int64{string(KeyStateResting): 5}, Quarantine: q}
		require.Equal(t, "5 validators wait in quarantine"+ending, Overview{At: now, Keys: keys}.Verdict().Counts)
	}
}
