package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// forwardFor is how long the client asks followers to forward its requests, after a redirect did not lead to the leader.
// Then it tries the direct way again, which costs the cluster less.
const forwardFor = time.Minute

// ErrLeaderUnreachable is wrapped by the error of a request that a server redirected to an address that the client cannot
// reach, and did not forward either.
var ErrLeaderUnreachable = errors.New("redirects to the leader, whose advertised address cannot be reached")

// attempt sends a request to one server and follows redirects. If they do not lead to the leader, it asks that server to
// forward the request: at once if the leader certainly has not received it, and otherwise from the next attempt on.
func (c *Client) attempt(ctx context.Context, server *url.URL, q call) (reply, error) {
	q.forward = c.asksToForward()
	r, err := c.sendAndFollow(ctx, server, q)
	if !r.redirectFailed || ctx.Err() != nil {
		return r, err
	}
	c.startForwarding()
	if !neverSent(err) {
		return r, err
	}
	if r.status != http.StatusTemporaryRedirect { // An error about the redirect itself already names it.
		err = fmt.Errorf("%s %w: %w", origin(server), ErrLeaderUnreachable, err)
	}
	if q.forward {
		return r, err
	}
	c.config.Logger.DebugContext(ctx, "ask to forward", "server", origin(server), "reason", err.Error())
	q.forward = true
	forwarded, failure := c.sendNotingSilence(ctx, requestURL(server, q), q)
	forwarded.leaderDown = r.leaderDown
	switch {
	case failure != nil:
		return forwarded, failure
	case forwarded.status == http.StatusTemporaryRedirect: // The server or the leader is too old to forward.
		return r, err
	}
	forwarded.from = server
	return c.checkStatus(forwarded, q)
}

func (c *Client) asksToForward() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config.Clock.Now().Before(c.forwardUntil)
}

func (c *Client) startForwarding() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forwardUntil = c.config.Clock.Now().Add(forwardFor)
}
