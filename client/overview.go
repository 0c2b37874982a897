package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
)

// Overview returns the cluster's statistics and the items that need attention. A node that knows no leader may be
// disconnected, so its answer is used only if no other server knows a leader.
func (c *Client) Overview(ctx context.Context) (wire.Overview, error) {
	q := call{method: http.MethodGet, path: "/v1/overview"}
	overview, err := doAs[wire.Overview](ctx, c, q)
	if err != nil {
		return overview, fmt.Errorf("overview: %w", err)
	}
	if overview.Cluster.Leader != "" {
		return overview, nil
	}
	for _, server := range c.candidates() {
		r, ok := c.askMember(ctx, wire.Node{API: server.String()}, q.path)
		if !ok || r.status != http.StatusOK {
			continue
		}
		if other, err := decode[wire.Overview](r); err == nil && other.Cluster.Leader != "" {
			c.setLeader(server)
			return other, nil
		}
	}
	return overview, nil
}

// Session returns the name and role that the cluster gives the client's credentials.
func (c *Client) Session(ctx context.Context) (wire.Session, error) {
	session, err := doAs[wire.Session](ctx, c, call{method: http.MethodGet, path: "/v1/session"})
	if err != nil {
		return session, fmt.Errorf("check credentials: %w", err)
	}
	return session, nil
}
