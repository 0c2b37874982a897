// Package await polls until a condition that depends on another process becomes true.
package await

import (
	"context"
	"time"
)

const interval = 50 * time.Millisecond

// Until calls check until it returns true or fails. If that takes longer than limit, Until returns the error that the caller
// passed as late.
func Until(ctx context.Context, limit time.Duration, late error, check func() (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	return Poll(ctx, check)
}

// Poll is like [Until], but has no time limit other than the deadline of ctx.
func Poll(ctx context.Context, check func() (bool, error)) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// For is [Until] for a check that cannot fail.
func For(ctx context.Context, limit time.Duration, late error, check func() bool) error {
	return Until(ctx, limit, late, func() (bool, error) { return check(), nil })
}
