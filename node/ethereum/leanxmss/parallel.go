package leanxmss

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
)

// compute builds these units with some goroutines, or with one for each processor if workers is 0.
// It calls done for each, in any order and in the caller's goroutine. If ctx ends, the units that
// were begun are finished, which takes at most a few seconds of a core.
func (t *tree) compute(ctx context.Context, workers int, units []int, done func(unit int, nodes []byte) error) error {
	if workers <= 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	type result struct {
		unit  int
		nodes []byte
	}
	// The buffer lets workers continue while done waits for a disk.
	results := make(chan result, min(len(units), 64*workers))
	var taken atomic.Int64
	var group sync.WaitGroup
	for range min(workers, len(units)) {
		group.Go(func() {
			w, err := t.newWorker()
			if err != nil {
				stop(err)
				return
			}
			defer w.engine.Zero()
			for i := taken.Add(1) - 1; i < int64(len(units)) && ctx.Err() == nil; i = taken.Add(1) - 1 {
				results <- result{units[i], w.unit(units[i])}
			}
		})
	}
	go func() {
		group.Wait()
		close(results)
	}()
	var failure error
	for r := range results {
		if failure == nil {
			failure = done(r.unit, r.nodes)
			if failure != nil {
				stop(failure)
			}
		}
	}
	if failure != nil {
		return failure
	}
	return context.Cause(ctx)
}
