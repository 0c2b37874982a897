// Package sleep waits for a time, unless a context ends first.
package sleep

import (
	"context"
	"time"
)

// For returns the context's error if that ends first.
func For(ctx context.Context, d time.Duration) error {
	if UnlessCalled(ctx, d, nil) {
		return nil
	}
	return ctx.Err()
}

// UnlessCalled also ends when it receives from a channel, which may be nil. It reports whether the time has passed.
func UnlessCalled(ctx context.Context, d time.Duration, called <-chan struct{}) (byTime bool) {
	select {
	case <-time.After(d):
		return true
	case <-called:
	case <-ctx.Done():
	}
	return false
}
