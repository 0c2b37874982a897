package client

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"net/url"
	"sync"
	"time"
)

// silentAfter is how long a server may take to answer before it counts as silent. The client then
// reports the delay, and may ask another server.
const silentAfter = 2 * time.Second

// ErrSilent is wrapped by the error that [Config].Trouble receives when a server is slow to answer.
// The call then asks another server, if there is one and the request may be repeated.
var ErrSilent = errors.New("no answer yet")

// errNoConnection means that a request timed out before it had a connection, so the server
// certainly did not receive it.
var errNoConnection = errors.New("no connection in time")

// sendReportingSilence sends a request and detects a slow server. If no answer begins within
// silentAfter plus q.wait, it reports ErrSilent once to the call's onRetry callback. If
// q.skipSilent is set, it also cancels the request at that point. The callback is never called
// after sendReportingSilence has returned.
func (c *Client) sendReportingSilence(ctx context.Context, target *url.URL, q call) (reply, error) {
	report := c.failureReporter(q)
	if report == nil && !q.skipSilent {
		return c.send(ctx, target, q)
	}
	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	var connected, answered, returned bool
	set := func(flag *bool) {
		mu.Lock()
		defer mu.Unlock()
		*flag = true
	}
	timer := time.AfterFunc(c.silentAfter+q.wait, func() {
		mu.Lock()
		defer mu.Unlock()
		if answered || returned {
			return
		}
		if report != nil {
			report(fmt.Errorf("%s: %w", origin(target), ErrSilent))
		}
		if q.skipSilent {
			cancel(ErrSilent)
		}
	})
	defer timer.Stop()
	defer set(&returned)
	r, err := c.send(httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { set(&connected) },
		GotFirstResponseByte: func() { set(&answered) },
		Got100Continue:       func() { set(&answered) },
	}), target, q)
	if err == nil || ctx.Err() != nil || !errors.Is(context.Cause(limited), ErrSilent) {
		return r, err
	}
	mu.Lock()
	defer mu.Unlock()
	if !connected {
		return r, withServer(target, errNoConnection)
	}
	return r, withServer(target, errNoAnswer)
}
