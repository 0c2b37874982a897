package consensus

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestDiskStallNeedsOneLongOrTwoSlowOperations(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		w := &diskWaits{heartbeatTimeout: 500 * ms, processor: &processorWaits{}}
		// stalls runs an operation, and reports whether the disk counted as stalled just before its
		// end.
		stalls := func(takes time.Duration) (stalled bool) {
			require.NoError(t, w.timed(1, func() error {
				<-time.After(takes)
				stalled = w.delay().perWrite() >= 250*ms
				return nil
			}))
			return stalled
		}
		require.False(t, stalls(455*ms))
		require.True(t, stalls(250*ms))
		stalls(249 * ms)
		require.False(t, stalls(249*ms))
		<-time.After(time.Second)
		require.True(t, stalls(500*ms))
		<-time.After(time.Second)

		var other sync.WaitGroup
		other.Go(func() { stalls(300 * ms) })
		require.False(t, stalls(310*ms), "both operations waited for one stall")
		other.Wait()

		w.processor.tick(50*ms, 0)
		require.False(t, stalls(time.Minute), "the process has made no tick meanwhile")
	})
}
