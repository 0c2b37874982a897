package httpserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/node"
)

// ForwardPath is the URL path on the Raft port where [Server.ServeForwarded] receives requests from other members.
const ForwardPath = "/peer/v1/api"

// These headers carry the original method, URL and caller. The forwarded request itself is always a POST.
const (
	methodHeader = "Keysteward-Method"
	targetHeader = "Keysteward-Target"
	callerHeader = "Keysteward-Caller"
)

// forwards reports whether this node fetches the leader's answer instead of redirecting the caller. A browser cannot follow
// a redirect to the leader, because the leader has another origin and is often unreachable from outside.
func (c *Call) forwards() bool {
	if c.server.cfg.Members == nil || access.IsDelegated(c.Request()) {
		return false
	}
	return c.route.forwarded || c.Context().Value(invokedKey{}) != nil || c.inSession()
}

// forward sends the request to the leader, and relays the leader's answer to the caller.
func (c *Call) forward() error {
	st := c.Node().Status()
	i := slices.IndexFunc(st.Peers, func(p node.Peer) bool { return p.ID == st.LeaderID && p.ID != st.NodeID })
	if i < 0 {
		return problem.New(problem.NoLeader, "no leader is ready")
	}
	if err := c.RequireUnsealed(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), writeTimeout)
	defer cancel()
	request, err := c.forwarded(ctx, st.Peers[i].Raft)
	if err != nil {
		return err
	}
	answer, err := c.server.cfg.Members.RoundTrip(request)
	if err != nil {
		return problem.New(problem.OutcomeUnknown, "leader %s did not answer: a change may have been applied; repeating it is safe", st.LeaderID)
	}
	defer answer.Body.Close()
	switch {
	case answer.Header.Get(echo.HeaderXRequestID) == "":
		return problem.New(problem.NoLeader,
			"leader %s rejected the forwarded request: upgrade it, check the nodes' clocks, or open the page on the leader", st.LeaderID)
	case answer.StatusCode == http.StatusTemporaryRedirect:
		return problem.New(problem.NoLeader, "the leader has just changed: repeat the request")
	}
	w := c.echo.Response()
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)
	_, err = io.Copy(w, answer.Body)
	return err
}

func (c *Call) forwarded(ctx context.Context, address string) (*http.Request, error) {
	in := c.Request()
	caller, err := c.server.gate.Delegate(in)
	if err != nil {
		return nil, err
	}
	body, err := readAll(c.Response(), in)
	if err != nil {
		return nil, err
	}
	out, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+ForwardPath, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("forward to %s: %w", address, err)
	}
	out.Header = http.Header{
		methodHeader: {in.Method}, targetHeader: {in.URL.RequestURI()}, callerHeader: {caller}, echo.HeaderXRequestID: {c.RequestID()},
	}
	for _, name := range []string{"Accept", "Content-Type", "Idempotency-Key"} {
		if value := in.Header.Get(name); value != "" {
			out.Header.Set(name, value)
		}
	}
	return out, nil
}

// ServeForwarded answers a request that a follower has forwarded. The request goes through all checks again.
func (s *Server) ServeForwarded(w http.ResponseWriter, r *http.Request) {
	target, err := url.ParseRequestURI(r.Header.Get(targetHeader))
	inner, valid := s.gate.Delegated(r, r.Header.Get(callerHeader))
	if err != nil || !valid {
		http.Error(w, "invalid forwarded request", http.StatusForbidden)
		return
	}
	control := http.NewResponseController(w)
	deadline := time.Now().Add(writeTimeout) // The default timeouts of the Raft port are only seconds.
	_ = control.SetReadDeadline(deadline)
	_ = control.SetWriteDeadline(deadline)
	inner.Method = r.Header.Get(methodHeader)
	inner.URL = target
	s.echo.ServeHTTP(w, inner)
}
