package diskwork

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachFinishesStartedWorkAndStopsAfterAnError(t *testing.T) {
	t.Parallel()
	errFull := errors.New("no space left on device")
	var together sync.WaitGroup
	together.Add(workers)
	var started, ended atomic.Int64
	err := Each(make([]int, 10*workers), func(int) error {
		defer ended.Add(1)
		if started.Add(1) <= workers {
			together.Done()
		}
		together.Wait()
		return errFull
	})
	require.ErrorIs(t, err, errFull)
	require.Equal(t, started.Load(), ended.Load())
	require.LessOrEqual(t, started.Load(), int64(workers+1),
		"only the item that was waiting for a worker may still start")
}
