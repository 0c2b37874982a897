package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCommitTimesOfTheLastHour(t *testing.T) {
	t.Parallel()
	var c commitTimes
	start := time.Date(2026, 1, 1, 10, 58, 0, 0, time.UTC)
	c.observe(start.Add(-time.Hour), time.Hour)
	for ms := range 100 {
		c.observe(start, time.Duration(ms+1)*time.Millisecond)
	}
	c.observe(start.Add(5*time.Minute), 0)
	list := c.lastHour(start.Add(59 * time.Minute))
	require.Len(t, list, 2)
	require.EqualValues(t, 100, list[0].Entries)
	require.InEpsilon(t, 50*time.Millisecond, list[0].Median, 0.1)
	require.InEpsilon(t, 99*time.Millisecond, list[0].P99, 0.1)
	require.Equal(t, list[1:], c.lastHour(start.Add(time.Hour)))
}
