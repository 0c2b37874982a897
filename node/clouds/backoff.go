package clouds

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// backoffAfter returns the backoff after the given number of consecutive failures, counted from 1.
func (c *Config) backoffAfter(failures int) time.Duration {
	return sleep.Jitter(sleep.PauseAfter(failures, c.RetryMin, c.RetryMax))
}

// acquire blocks until it can take a slot of the semaphore slots, or until ctx ends.
func acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
