// Package await polls until a condition that depends on another process becomes true.
package await

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

const interval = 50 * time.Millisecond

// Until calls check repeatedly until it returns true or an error. If the time limit passes first,
// Until returns timeoutErr.
func Until(ctx context.Context, limit time.Duration, timeoutErr error, check func() (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, timeoutErr)
	defer cancel()
	return Poll(ctx, check)
}

// Poll calls check repeatedly until it returns true or an error, or until ctx ends.
func Poll(ctx context.Context, check func() (bool, error)) error {
	var err error
	ended := wait.PollUntilContextCancel(ctx, interval, true, func(context.Context) (done bool, _ error) {
		done, err = check()
		return done || err != nil, nil
	})
	if ended != nil {
		return context.Cause(ctx)
	}
	return err
}

// For calls check repeatedly until it returns true. If the time limit passes first, For returns
// timeoutErr.
func For(ctx context.Context, limit time.Duration, timeoutErr error, check func() bool) error {
	return Until(ctx, limit, timeoutErr, func() (bool, error) { return check(), nil })
}
