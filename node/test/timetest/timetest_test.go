package timetest

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Without the limit to one processor, this test crashes the race detector.
func TestTimersThatAreDueTogether(t *testing.T) {
	t.Parallel()
	Run(t, func(t *testing.T) {
		began := time.Now()
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() {
				for range 20_000 {
					<-time.After(0)
				}
			})
		}
		readers.Wait()
		require.Zero(t, time.Since(began), "the time is not virtual")
	})
}

//nolint:paralleltest // The number of processors belongs to the whole process.
func TestProcessorsReturnAfterTheLastTest(t *testing.T) {
	const all = 3
	previous := runtime.GOMAXPROCS(all)
	defer runtime.GOMAXPROCS(previous)

	Run(t, func(t *testing.T) {
		require.Equal(t, raceDetector, runtime.GOMAXPROCS(0) == 1, "only the race detector needs the limit")
	})
	require.Equal(t, all, runtime.GOMAXPROCS(0))

	oneProcessor.hold()
	Run(t, func(*testing.T) {})
	require.Equal(t, 1, runtime.GOMAXPROCS(0), "another test still runs")
	oneProcessor.release()
	require.Equal(t, all, runtime.GOMAXPROCS(0))
}
