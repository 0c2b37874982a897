package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
)

func TestOutagesAreMeasured(t *testing.T) {
	t.Parallel()
	const second = time.Second
	rec := history.NewRecorder()
	now := time.Now()
	began := now.Add(-rec.At(now))
	fault := func(leaderKilled bool, since, until time.Duration) injectedFault {
		return injectedFault{leaderKilled, began.Add(since), began.Add(until)}
	}
	signed := []time.Duration{1 * second, 2 * second, 5 * second, 6 * second, 13 * second, 40 * second}
	alone, overlapping := outages(rec, signed, []injectedFault{
		fault(true, 3*second, 4*second),
		fault(true, 7*second, 8*second),
		fault(false, 9*second, 20*second),
		fault(false, 30*second, 31*second), // no leader was killed
		fault(true, 41*second, 42*second),  // nothing was signed after that
	})
	require.Equal(t, 3*second, alone)
	require.Equal(t, 7*second, overlapping)
}
