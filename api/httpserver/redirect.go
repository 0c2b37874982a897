package httpserver

import (
	"errors"
	"net/http"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

// This file decides whether this node may answer a request, and sends the caller to the leader if
// it may not. Each route declares who serves it ([servedBy]). These rules apply:
//
//  1. A follower runs no OnLeader route. A linearizable read gets its view only after a read
//     barrier, which only the leader passes.
//  2. A redirect goes to the API address that the leader has announced. Only the path and the query
//     come from the request, so a caller cannot choose the host.
//  3. If the leader is unknown, has announced no address, or is this node itself, the caller gets a
//     "no leader" problem instead of a redirect.

// servedBy selects the node that answers a route, and the state that it uses.
type servedBy int

const (
	// OnLeader routes run on the leader. They make changes, or read data that only the leader has.
	OnLeader servedBy = iota + 1
	// Reads marks routes whose reads are linearizable by default. The caller can ask for a stale
	// read instead.
	Reads
	// StaleReads routes answer from possibly stale state by default. The caller can ask for a
	// linearizable read instead.
	StaleReads
	// LocalState routes run on any node, and use that node's own state.
	LocalState
	// WithoutState routes run on any node. Their Call.View is nil.
	WithoutState
)

// prepareRead checks that this node can answer the request, and sets c.View if the route reads the
// state. If only the leader can answer, a follower gets [node.ErrNotLeader]. The caller is then
// redirected, unless the request is forwarded (forward.go).
func (c *Call) prepareRead(by servedBy) error {
	switch by {
	case OnLeader:
		if !c.leads() {
			return node.ErrNotLeader
		}
		return nil
	case Reads:
		return c.selectView("linearizable")
	case StaleReads:
		return c.selectView("stale")
	case LocalState:
		c.readStale()
		return nil
	case WithoutState:
		return nil
	}
	return errors.New("route without servedBy")
}

// leads reports whether this node is the leader. During an election it waits for the result, which
// is faster than making the client retry.
func (c *Call) leads() bool {
	if c.Node().Leads() {
		return true
	}
	c.Node().AwaitLeader(c.Context())
	return c.Node().Leads()
}

// redirectToLeader returns a redirect to the leader (HTTP 307), or a "no leader" problem if no
// leader is ready.
func (s *Server) redirectToLeader(r *http.Request) *problem.Problem {
	status := s.cfg.Node.Status()
	switch {
	case status.LeaderID == "" && status.ElectedID != "" && !status.IsLeader:
		return problem.New(problem.NoLeader,
			"node %s was elected but is not acting as the leader: see its /readyz", status.ElectedID)
	case status.IsLeader || status.LeaderID == "" || status.LeaderID == status.NodeID:
		return problem.New(problem.NoLeader, "no leader is ready")
	case status.LeaderAPI == "":
		return problem.New(problem.NoLeader,
			"leader %s has not announced its API address yet", status.LeaderID)
	}
	p := problem.New(problem.NotLeader,
		"the leader is node %s: repeat the request at the URL in Location, "+
			"or avoid the redirect with the header %s: true", status.LeaderID, wire.ForwardHeader)
	p.Location = status.LeaderAPI + r.URL.RequestURI()
	return p
}
