package server

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestShutdownAbandonsWhatHangs(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		own := errors.New("its own error")
		release := make(chan struct{})
		require.ErrorIs(t, within(time.Minute, func() error { <-time.After(time.Second); return own }), own)
		begin := time.Now()
		err := within(time.Minute, func() error { <-release; return nil })
		require.ErrorIs(t, err, errStillRunning)
		require.ErrorContains(t, err, "TestShutdownAbandonsWhatHangs", "the error contains the stacks")
		require.Equal(t, time.Minute, time.Since(begin))
		close(release)
	})
}
