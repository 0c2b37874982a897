package clouds

import (
	"context"
	"math/rand/v2"
	"time"
)

// pauseAfter returns the pause after this many consecutive failures, starting with 1: exponential,
// with random jitter of up to half.
func (c *Config) pauseAfter(failures int) time.Duration {
	pause := c.RetryMin << min(failures-1, maxRetrySteps)
	if pause > c.RetryMax || pause <= 0 {
		pause = c.RetryMax
	}
	return pause/2 + rand.N(pause/2+1) //nolint:gosec // no secret
}

// sleep waits, and reports whether d passed before ctx ended or called was ready.
func sleep(ctx context.Context, d time.Duration, called <-chan struct{}) (byTime bool) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-called:
	case <-ctx.Done():
	}
	return false
}

// acquire takes one of a limited number of slots.
func acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
