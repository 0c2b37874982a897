// Package diskwork writes and syncs many small files concurrently. A sync mostly waits for the
// disk, and one flush of the disk serves all syncs that wait together.
package diskwork

import (
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// workers bounds the open files and the blocked threads. It does not depend on the number of
// processors.
const workers = 32

// Each calls work for every item, in any order, and returns the first error. It starts no more work
// after an error. It returns only when all calls have ended, so the caller can then undo them.
func Each[T any](items []T, work func(T) error) error {
	var group errgroup.Group
	group.SetLimit(workers)
	var failed atomic.Bool
	for _, item := range items {
		if failed.Load() {
			break
		}
		group.Go(func() error {
			err := work(item)
			if err != nil {
				failed.Store(true)
			}
			return err
		})
	}
	return group.Wait()
}
