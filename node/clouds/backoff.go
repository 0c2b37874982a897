package clouds

import (
	"context"
	"math/rand/v2"
	"time"
)

// pauseAfter returns the backoff after this many consecutive failures, counted from 1. The backoff doubles with each
// failure up to RetryMax, and random jitter shortens it by up to half.
func (c *Config) pauseAfter(failures int) time.Duration {
	pause := c.RetryMin << min(failures-1, maxRetrySteps)
	if pause > c.RetryMax || pause <= 0 {
		pause = c.RetryMax
	}
	return pause/2 + rand.N(pause/2+1) //nolint:gosec // no secret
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
