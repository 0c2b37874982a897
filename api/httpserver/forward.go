package httpserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"
	"go.opentelemetry.io/otel/propagation"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/sleep"
)

// ForwardPath is the URL path on the Raft port where [Server.ServeForwarded] receives requests from
// other members.
const ForwardPath = "/peer/v1/api"

// These headers carry the original method, URL and caller. The forwarded request itself is always a
// POST.
const (
	methodHeader = "Keysteward-Method"
	targetHeader = "Keysteward-Target"
	callerHeader = "Keysteward-Caller"
)

// formerLeaderGrace is how long a follower still waits for the answer of a node that no longer
// leads. An answer may still come, because the forwarded request itself may have been a leadership
// transfer.
const formerLeaderGrace = 3 * time.Second

// shouldForward reports whether this node fetches the leader's answer instead of redirecting the
// caller. No request is forwarded twice.
func (c *Call) shouldForward() bool {
	if c.server.cfg.Members == nil || access.IsDelegated(c.Request()) {
		return false
	}
	wanted, err := strconv.ParseBool(c.Request().Header.Get(wire.ForwardHeader))
	if err != nil {
		// A person's computer usually reaches only the load balancer, so a redirect would fail.
		wanted = c.server.cfg.ForwardToLeader || c.Caller.Person != nil
	}
	return wanted || c.cannotRedirect()
}

// cannotRedirect reports whether a redirect is of no use to the caller. A browser cannot follow
// one, because the leader has another origin.
func (c *Call) cannotRedirect() bool {
	return c.route.forwarded || c.Context().Value(outerCallerKey{}) != nil || c.inSession()
}

// redirectOr is the result of a request that cannot be forwarded: a redirect if the caller might
// follow it, or else err.
func (c *Call) redirectOr(err error) error {
	if c.cannotRedirect() {
		return err
	}
	return node.ErrNotLeader
}

func leaderChangedError() error {
	return problem.New(problem.NoLeader, "the leader has just changed: repeat the request")
}

// forward sends the request to the leader, and relays the leader's answer. It never repeats the
// request, because only the caller knows whether that is safe.
func (c *Call) forward() error {
	if err := c.RequireUnsealed(); err != nil {
		return c.redirectOr(err)
	}
	body, err := c.bodyToForward()
	if err != nil {
		return err
	}
	defer body.detach()
	release, err := c.server.forwardSlots.acquire(c)
	if err != nil {
		return err
	}
	defer release()

	status := c.Node().Status()
	i := slices.IndexFunc(status.Peers, func(p node.Peer) bool {
		return p.ID == status.LeaderID && p.ID != status.NodeID
	})
	if i < 0 {
		return problem.New(problem.NoLeader, "no leader is ready")
	}
	ctx, cancel := c.forwardContext()
	defer cancel()
	request, err := c.forwardedRequest(ctx, status.Peers[i].Raft, body)
	if err != nil {
		return err
	}
	answer, err := c.askLeader(request, status.LeaderID, cancel)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	switch {
	case answer.Header.Get(echo.HeaderXRequestID) == "":
		return c.redirectOr(problem.New(problem.NoLeader,
			"leader %s rejected the forwarded request: check the nodes' clocks, or open the page on the leader",
			status.LeaderID))
	case answer.StatusCode == http.StatusTemporaryRedirect:
		return leaderChangedError()
	}
	c.relay(answer, cancel)
	return nil
}

// forwardContext returns the context for a forwarded request. A long poll is canceled when this
// node shuts down, so that it does not delay the shutdown. Other requests are allowed to finish.
func (c *Call) forwardContext() (context.Context, context.CancelFunc) {
	if c.Query.Has(waitParam) {
		return c.UntilShutdown()
	}
	return context.WithCancel(c.Context())
}

func (c *Call) forwardedRequest(ctx context.Context, address string, body *forwardedBody) (*http.Request, error) {
	in := c.Request()
	caller, err := c.server.gate.Delegate(in)
	if err != nil {
		return nil, err
	}
	out, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+ForwardPath, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("forward to %s: %w", address, err)
	}
	out.Header = headersForLeader(in)
	out.Header.Set(methodHeader, in.Method)
	out.Header.Set(targetHeader, in.URL.RequestURI())
	out.Header.Set(callerHeader, caller)
	out.Header.Set(echo.HeaderXRequestID, c.RequestID())
	propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(out.Header))
	body.attachTo(out)
	return out, nil
}

// headersForFollower lists the request headers that a follower does not forward to the leader.
var headersForFollower = []string{
	// The encrypted delegation in callerHeader replaces the credentials.
	"Authorization", "Proxy-Authorization", "Cookie",
	// The follower has checked the origin. The leader cannot, because its host name differs.
	"Origin", "Sec-Fetch-Site",
	// These describe one connection (RFC 9110, section 7.6.1), or how the body travels on it.
	"Connection", "Proxy-Connection", "Keep-Alive", "Te", "Upgrade", "Expect", "Content-Length",
}

// headersForLeader passes on all other headers, so that a handler sees the same request whichever
// node received it.
func headersForLeader(in *http.Request) http.Header {
	header := in.Header.Clone()
	for _, name := range headersForFollower {
		header.Del(name)
	}
	// An empty value keeps the transport from adding its own.
	header.Set("User-Agent", in.UserAgent())
	return header
}

// askLeader sends the request and waits for the leader's response headers. The wait has no time
// limit, because a restore can take an hour. But a leader that hangs is soon replaced, and
// askLeader then calls cancel.
func (c *Call) askLeader(request *http.Request, leader string, cancel func()) (*http.Response, error) {
	waiting, answered := context.WithCancel(request.Context())
	defer answered()
	go cancelIfReplaced(waiting, c.Node(), leader, cancel)

	control := http.NewResponseController(c.Response())
	_ = control.SetWriteDeadline(time.Time{})
	answer, err := c.server.cfg.Members.RoundTrip(request)
	_ = control.SetWriteDeadline(time.Now().Add(stallTimeout))
	switch {
	case errors.Is(err, link.ErrVacant):
		return nil, problem.New(problem.NoLeader, "this node cannot connect to leader %s: repeat the request", leader)
	case err != nil:
		return nil, problem.New(problem.OutcomeUnknown,
			"leader %s did not answer: a change may have been applied", leader)
	}
	return answer, nil
}

func cancelIfReplaced(ctx context.Context, n Node, leader string, cancel func()) {
	lastLed := time.Now()
	for sleep.For(ctx, leadershipCheckInterval) == nil {
		status := n.Status()
		if status.LeaderID == leader || status.ElectedID == leader {
			lastLed = time.Now()
		}
		if time.Since(lastLed) > formerLeaderGrace {
			cancel()
		}
	}
}

// ServeForwarded answers a request that a follower has forwarded. The request goes through all
// checks again.
func (s *Server) ServeForwarded(w http.ResponseWriter, r *http.Request) {
	inner, valid := s.originalRequest(r)
	if !valid {
		http.Error(w, "invalid forwarded request", http.StatusForbidden)
		return
	}
	// The Raft port's timeouts are only a few seconds, so replace them with the API port's
	// timeouts.
	link.AllowPauses(link.ConnOf(r.Context()))
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(BodyTimeout))
	}
	s.echo.ServeHTTP(w, inner)
}

func (s *Server) originalRequest(r *http.Request) (_ *http.Request, valid bool) {
	target, err := url.ParseRequestURI(r.Header.Get(targetHeader))
	if err != nil {
		return nil, false
	}
	original := *r
	original.Method = r.Header.Get(methodHeader)
	original.URL = target
	return s.gate.Delegated(&original, r.Header.Get(callerHeader))
}
