package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"net/url"
	"slices"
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
	q, err := c.withToken(ctx, q)
	if err != nil {
		return reply{}, err
	}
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

// wasSilent reports whether a request failed because its server did not answer. If the caller's
// deadline ended it, that holds only if it had at least half of the call's time. Otherwise the
// server that is asked just after a silent one would count as silent too.
func wasSilent(ctx context.Context, q call, sent time.Time, err error) bool {
	if errors.Is(err, errNoAnswer) || errors.Is(context.Cause(ctx), ErrSilent) {
		return true
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() && ctx.Err() == nil {
		return true
	}
	hadItsTime := q.began.IsZero() || time.Since(sent) >= sent.Sub(q.began)
	return hadItsTime && errors.Is(ctx.Err(), context.DeadlineExceeded)
}

// silenceStreak counts how often in a row a server was silent. Requests that waited together count
// once.
type silenceStreak struct {
	count int
	last  time.Time
}

// recordSilence makes all calls ask a server after the others, until it answers again.
func (c *Client) recordSilence(server *url.URL, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.askLast = append(without(c.askLast, server), origin(server))
	if streak := c.silences[origin(server)]; !sent.Before(streak.last) {
		c.silences[origin(server)] = silenceStreak{count: streak.count + 1, last: time.Now()}
	}
}

func (c *Client) recordAnswer(server *url.URL) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.askLast = without(c.askLast, server)
	c.silences[origin(server)] = silenceStreak{}
}

func without(origins []string, server *url.URL) []string {
	return slices.DeleteFunc(origins, func(o string) bool { return o == origin(server) })
}

// silentLast returns the servers with the silent ones at the end. The latest to be silent is the
// very last, so that calls with short deadlines try all servers in turn. The caller must hold c.mu.
func (c *Client) silentLast(servers []*url.URL) []*url.URL {
	if len(c.askLast) == 0 {
		return servers
	}
	return slices.SortedStableFunc(slices.Values(servers), func(a, b *url.URL) int {
		return cmp.Or(c.doubt(a)-c.doubt(b), slices.Index(c.askLast, origin(a))-slices.Index(c.askLast, origin(b)))
	})
}

// doubt is higher for a server that is less likely to answer. One slow answer does not put a
// configured address behind untried members, which a client behind a load balancer cannot reach.
// The caller must hold c.mu.
func (c *Client) doubt(server *url.URL) int {
	const (
		working = iota
		slowOnce
		untried
		silent
	)
	streak, wasTried := c.silences[origin(server)]
	isConfigured := slices.ContainsFunc(c.servers, func(u *url.URL) bool { return origin(u) == origin(server) })
	switch {
	case !wasTried && !isConfigured:
		return untried
	case streak.count == 0:
		return working
	case streak.count == 1 && isConfigured:
		return slowOnce
	}
	return silent
}
