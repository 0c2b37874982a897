package signerproxy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestOnlyAStablePodReportsLessOften(t *testing.T) {
	t.Parallel()
	pause := func(current bool, share wire.PoolShare) time.Duration {
		return (&shareReporter{every: time.Second, current: current, share: share}).reportPause()
	}
	stable := wire.PoolShare{SecondsPerSlot: 12, Ready: true, Covered: true}
	require.Equal(t, 3*time.Second, pause(true, stable))
	require.Equal(t, time.Second, pause(false, stable), "after a failed report or an election")
	require.Equal(t, time.Second, pause(true, wire.PoolShare{SecondsPerSlot: 12, Ready: true}), "during a handover")
	require.Equal(t, time.Second,
		pause(true, wire.PoolShare{SecondsPerSlot: 2, Ready: true, Covered: true}), "short slots")
	withFormerKey := &shareReporter{every: time.Second, current: true, share: stable, loaded: []string{"0x01"}}
	require.Less(t, withFormerKey.reportPause(), totalTime,
		"after an election, a request with that key waits for the next report")
}
