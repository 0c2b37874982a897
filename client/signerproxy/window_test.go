package signerproxy

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// offer sends requests through the window at a steady rate, and returns how many were answered
// within totalTime.
func offer(t *testing.T, w *congestionWindow, count int, within time.Duration, answer func()) int {
	t.Helper()
	var inTime atomic.Int64
	var all sync.WaitGroup
	for range count {
		all.Go(func() {
			began := time.Now()
			leave, err := w.admit(t.Context())
			if err != nil {
				return
			}
			defer leave(true)
			answer()
			if time.Since(began) <= totalTime {
				inTime.Add(1)
			}
		})
		<-time.After(within / time.Duration(count))
	}
	all.Wait()
	require.Zero(t, w.inFlight)
	require.Zero(t, w.waiting.Len())
	return int(inTime.Load())
}

func TestOverloadedNodeKeepsItsRate(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		const perSecond = 200
		processor := make(chan struct{}, 1)
		w := &congestionWindow{}
		signed := offer(t, w, 2*perSecond*30, 30*time.Second, func() {
			processor <- struct{}{}
			<-time.After(time.Second / perSecond)
			<-processor
		})
		require.GreaterOrEqual(t, signed, perSecond*30*95/100)
		require.True(t, w.shedding)

		<-time.After(calmTime + time.Millisecond)
		slowDisks := func() { <-time.After(2 * time.Second) }
		require.Equal(t, 625, offer(t, w, 625, 1500*time.Millisecond, slowDisks))
	})
}

func TestRequestWindowReopensAfterAnElection(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		elected := time.Now().Add(1300 * time.Millisecond)
		answer := func() { <-time.After(max(time.Until(elected), 100*time.Millisecond)) }
		require.Equal(t, 3000, offer(t, &congestionWindow{}, 3000, 5*time.Second, answer))
	})
}
