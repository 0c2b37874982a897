package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// maxRedirects bounds the redirects per attempt. One redirect is usual, but during an election
// nodes can disagree about the leader.
const maxRedirects = 5

// errLoop means that servers disagree about the leader. It is temporary, because they agree again
// after the election.
var errLoop = errors.New("servers redirect to each other")

// Windows has its own numbers for ECONNRESET and ECONNREFUSED. No other system uses them.
const (
	errWindowsReset   syscall.Errno = 10054
	errWindowsRefused syscall.Errno = 10061
)

func isRefusedOrReset(err error) bool {
	number, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains(
		[]syscall.Errno{syscall.ECONNREFUSED, syscall.ECONNRESET, errWindowsRefused, errWindowsReset}, number)
}

// sendAndFollow sends a request to one server and follows redirects to the leader.
func (c *Client) sendAndFollow(ctx context.Context, base *url.URL, q call) (reply, error) {
	target := requestURL(base, q)
	visited := map[string]bool{}
	for range maxRedirects + 1 {
		visited[target.String()] = true
		r, err := c.sendNotingSilence(ctx, target, q)
		if err != nil {
			r.redirectFailed = len(visited) > 1 && r.status == 0
			r.leaderDown = len(visited) > 1 && isRefusedOrReset(err)
			return r, err
		}
		if err := c.recordServerCluster(base, r.cluster()); err != nil {
			c.config.Logger.WarnContext(ctx, "wrong server address", "error", err)
		}
		if r.status != http.StatusTemporaryRedirect {
			r.from = base
			return c.checkStatus(r, q)
		}
		base, err = c.redirectTarget(ctx, target, r)
		if err != nil {
			r.redirectFailed = true
			return r, err
		}
		target = requestURL(base, q)
		if visited[target.String()] {
			r.redirectFailed = true
			return r, fmt.Errorf("%s: %w", origin(base), errLoop)
		}
		c.config.Logger.DebugContext(ctx, "follow redirect", "to", origin(base))
	}
	return reply{}, fmt.Errorf("%s: %w", origin(base), errLoop)
}

// sendNotingSilence gives up early on a server that does not answer, if q.skipSilent is set. It
// does that only once per server and call, and allows the full RequestTimeout on later attempts.
// This also applies to the target of a redirect: the other servers still hear from that leader, so
// it is probably just slow.
func (c *Client) sendNotingSilence(ctx context.Context, target *url.URL, q call) (reply, error) {
	q.skipSilent = q.skipSilent && !q.silent[origin(target)]
	r, err := c.sendReportingSilence(ctx, target, q)
	if q.silent != nil && (errors.Is(err, errNoAnswer) || errors.Is(err, errNoConnection)) {
		q.silent[origin(target)] = true
	}
	return r, err
}

func requestURL(base *url.URL, q call) *url.URL {
	target := base.JoinPath(q.path)
	target.RawQuery = q.query.Encode()
	return target
}

// checkStatus returns a Problem unless the status means success.
func (c *Client) checkStatus(r reply, q call) (reply, error) {
	succeeded := r.status >= 200 && r.status < 300
	accepted := q.accepts != nil && q.accepts(r.status)
	if succeeded || accepted {
		return r, checkFromKeysteward(r, q)
	}
	p := c.decodeProblem(r)
	if q.method == http.MethodHead {
		p.Detail = "" // Without a body, it is unknown who has answered.
	}
	return r, p
}

// redirectTarget returns the base URL of the member to which a redirect points. Only the origin of
// the Location header is used, to select one of the known members.
func (c *Client) redirectTarget(ctx context.Context, from *url.URL, r reply) (*url.URL, error) {
	location, err := url.Parse(r.header.Get("Location"))
	if err != nil || r.header.Get("Location") == "" {
		return nil, fmt.Errorf("%w: %s sent no valid Location", ErrRedirect, origin(from))
	}
	to := from.ResolveReference(location)
	if err := checkTarget(to); err != nil {
		return nil, fmt.Errorf("%w: from %s: %w", ErrRedirect, origin(from), err)
	}
	if from.Scheme == schemeHTTPS && to.Scheme != schemeHTTPS {
		return nil, fmt.Errorf("%w: %s redirects to %s, from https to http", ErrRedirect, origin(from), origin(to))
	}
	if member := c.trustedServer(origin(to)); member != nil {
		return member, nil
	}
	if err := c.fetchMembers(ctx, r.cluster()); err != nil {
		return nil, fmt.Errorf("%s redirects to %s, which may not be a member: %w", origin(from), origin(to), err)
	}
	if member := c.trustedServer(origin(to)); member != nil {
		return member, nil
	}
	return nil, fmt.Errorf("%w: %s redirects to %s, which is not a member of the cluster",
		ErrRedirect, origin(from), origin(to))
}

// trustedServer returns the base URL of the trusted server with this origin, or nil if there is
// none.
func (c *Client) trustedServer(wanted string) *url.URL {
	for _, candidate := range c.candidates() {
		if origin(candidate) == wanted {
			return candidate
		}
	}
	return nil
}

// fetchMembers reads the members of a cluster from one of Config.Servers. It never asks a server
// that it only learned about from the cluster. An empty ID stands for any cluster.
func (c *Client) fetchMembers(ctx context.Context, id string) error {
	var failures []error
	c.mu.Lock()
	servers := c.silentLast(c.servers)
	c.mu.Unlock()
	for i, server := range servers {
		q := call{method: http.MethodGet, path: pathCluster, skipSilent: i < len(servers)-1}
		r, err := c.sendReportingSilence(ctx, requestURL(server, q), q)
		if err == nil && r.status != http.StatusOK {
			err = fmt.Errorf("%s: %w", origin(server), c.decodeProblem(r))
		}
		var cluster wire.Cluster
		if err == nil {
			cluster, err = decode[wire.Cluster](r)
		}
		if err == nil && id != "" && cluster.ClusterID != id {
			err = fmt.Errorf("%s: %w", origin(server), ErrClustersDiffer)
		}
		if err != nil {
			failures = append(failures, err)
			continue
		}
		c.setMembers(cluster)
		return nil
	}
	return fmt.Errorf("list members: %w", errors.Join(failures...))
}

// setMembers stores the members that a configured server has listed. It omits members whose URL is
// not safe for credentials.
func (c *Client) setMembers(cluster wire.Cluster) {
	var members []*url.URL
	for _, node := range cluster.Nodes {
		if node.API == "" {
			continue
		}
		if member, err := parseServer(node.API); err == nil {
			members = append(members, member)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = members
}

// candidates lists the trusted servers: first the last known leader, then the configured servers,
// then the other members. Silent servers follow all of these. Servers that have reported a cluster
// ID other than the client's own come last.
func (c *Client) candidates() []*url.URL {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list, foreignNodes []*url.URL
	known := map[string]bool{}
	add := func(u *url.URL) {
		switch {
		case known[origin(u)]:
		case c.isForeign(c.clusterByOrigin[origin(u)]):
			foreignNodes = append(foreignNodes, u)
		default:
			list = append(list, u)
		}
		known[origin(u)] = true
	}
	if c.leader != nil {
		add(c.leader)
	}
	for _, u := range c.servers {
		add(u)
	}
	for _, u := range c.members {
		add(u)
	}
	return append(c.silentLast(list), foreignNodes...)
}

// setLeader stores the server that the next call asks first. Callers pass nil after a failure.
func (c *Client) setLeader(server *url.URL) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = server
}

// forwardFor is how long the client asks followers to forward its requests, after a redirect did
// not lead to the leader. After that time it follows redirects again, which puts less load on the
// cluster.
const forwardFor = time.Minute

// ErrLeaderUnreachable is wrapped if a server redirected a request to an address that the client
// cannot reach, and did not forward the request either.
var ErrLeaderUnreachable = errors.New("redirects to the leader, whose advertised address cannot be reached")

// attempt sends a request to one server and follows redirects. If the redirects do not lead to the
// leader, the client asks servers to forward its requests instead. It does so at once if the leader
// has certainly not received this request, and otherwise from the next attempt on.
func (c *Client) attempt(ctx context.Context, server *url.URL, q call) (reply, error) {
	q.forward = c.asksToForward()
	r, err := c.sendAndFollow(ctx, server, q)
	// A leader that holds a long-polling request until the caller's deadline has not failed.
	endedByCaller := errors.Is(ctx.Err(), context.Canceled) || (ctx.Err() != nil && q.wait > 0)
	if !r.redirectFailed || endedByCaller {
		return r, err
	}
	c.startForwarding()
	if ctx.Err() != nil || !neverSent(err) {
		return r, err
	}
	if r.status != http.StatusTemporaryRedirect {
		// Mention the redirect, unless the error is already about the redirect itself.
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
	case forwarded.status == http.StatusTemporaryRedirect:
		// The server cannot forward, for example because it is sealed.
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
