// Package sleep waits for a time, unless a context ends first, and computes the pauses between
// attempts.
package sleep

import (
	"context"
	"time"
)

// For waits for the duration d and returns nil. If the context ends first, For returns the
// context's error.
func For(ctx context.Context, d time.Duration) error {
	if UnlessCalled(ctx, d, nil) {
		return nil
	}
	return ctx.Err()
}

// UnlessCalled is a sleep that another goroutine can wake. It waits until the duration d has
// passed, the context ends, or the given channel is signaled. The channel may be nil. It reports
// whether the whole duration has passed.
func UnlessCalled(ctx context.Context, d time.Duration, wake <-chan struct{}) (elapsed bool) {
	select {
	case <-time.After(d):
		return true
	case <-wake:
	case <-ctx.Done():
	}
	return false
}
