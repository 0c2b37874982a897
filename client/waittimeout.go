package client

import (
	"context"
	"errors"
	"net"
	"time"
)

// limitWait applies Config.WaitTimeout to a context.
func (c *Client) limitWait(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.config.WaitTimeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.config.WaitTimeout)
}

// retryDeadline returns when a call must stop trying. The context of a transfer lacks Config.WaitTimeout, which would end it
// while it advances.
func (c *Client) retryDeadline(ctx context.Context, t *callState) (_ time.Time, limited bool) {
	if t.q.stream != nil && c.config.WaitTimeout > 0 {
		return t.since.Add(c.config.WaitTimeout), true
	}
	return ctx.Deadline()
}

// withinWait shortens a time limit to Config.WaitTimeout.
func (c *Client) withinWait(limit time.Duration) time.Duration {
	wait := c.config.WaitTimeout
	if wait > 0 && limit > wait {
		return wait
	}
	return limit
}

// causeOfEnd returns why a wait ended with its context. That is err if the servers had begun to fail, because their last answer
// is then out of date. The result always wraps the context's error.
func causeOfEnd(ctx context.Context, err error) error {
	_, refused := errors.AsType[*Problem](err)
	_, unreachable := errors.AsType[*net.OpError](err)
	serversFailed := refused || unreachable || errors.Is(err, errNoAnswer)
	if serversFailed && errors.Is(err, ctx.Err()) {
		return err
	}
	return ctx.Err()
}
