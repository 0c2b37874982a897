package faults

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestThrottleAlternatesUntilHealed(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var stops, resumes atomic.Int32
		f := throttle("slow", time.Second-runTime, func() error { stops.Add(1); return nil },
			func() error { resumes.Add(1); return nil })
		ctx, cancel := context.WithCancel(t.Context())
		heal, err := f.Inject(ctx)
		require.NoError(t, err)
		cancel()
		<-time.After(3500 * time.Millisecond) // The clock is simulated.
		require.EqualValues(t, 4, stops.Load())
		require.EqualValues(t, 3, resumes.Load())
		require.NoError(t, heal(ctx))
		require.EqualValues(t, 4, resumes.Load())
	})
}
