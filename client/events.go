package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/keysteward/keysteward/api/wire"
)

// ClusterOfAll is like [Client.ClusterOfLeader], but adds how far each member has indexed the deposit contract's logs. Only
// the member itself knows its progress, so the progress of an unreachable member stays empty. If the result of ClusterOfLeader
// shows no deposit index at all, no other member is asked.
func (c *Client) ClusterOfAll(ctx context.Context) (wire.Cluster, error) {
	cluster, err := c.ClusterOfLeader(ctx)
	if err != nil || !slices.ContainsFunc(cluster.Nodes, hasDepositIndex) {
		return cluster, err
	}
	var wait sync.WaitGroup
	for i, node := range cluster.Nodes {
		if !hasDepositIndex(node) {
			wait.Go(func() { cluster.Nodes[i].DepositEvents = c.depositIndexOf(ctx, cluster.ClusterID, node) })
		}
	}
	wait.Wait()
	return cluster, nil
}

func hasDepositIndex(n wire.Node) bool { return n.DepositEvents != wire.DepositEvents{} }

// depositIndexOf asks a member for the progress of its deposit index. It returns the zero value if the member is unreachable.
func (c *Client) depositIndexOf(ctx context.Context, clusterID string, node wire.Node) (none wire.DepositEvents) {
	r, ok := c.askMember(ctx, node, pathCluster)
	if !ok || r.status != http.StatusOK {
		return none
	}
	own, err := decode[wire.Cluster](r)
	if err != nil || own.ClusterID != clusterID {
		return none
	}
	for _, n := range own.Nodes {
		if n.ID == node.ID {
			return n.DepositEvents
		}
	}
	return none
}

// ReadinessOfAll returns the readiness of the members that answer, by their IDs.
func (c *Client) ReadinessOfAll(ctx context.Context, cluster wire.Cluster) map[string]wire.Readiness {
	all := make(map[string]wire.Readiness)
	var mu sync.Mutex
	var wait sync.WaitGroup
	for _, node := range cluster.Nodes {
		wait.Go(func() {
			r, ok := c.askMember(ctx, node, pathReady)
			if !ok {
				return
			}
			if own, err := decode[wire.Readiness](r); err == nil && own.Node == node.ID {
				mu.Lock()
				defer mu.Unlock()
				all[node.ID] = own
			}
		})
	}
	wait.Wait()
	return all
}

// askMember sends one GET request to a member, and reports whether it answered.
func (c *Client) askMember(ctx context.Context, node wire.Node, path string) (_ reply, ok bool) {
	target, err := parseServer(node.API)
	if err != nil {
		return reply{}, false
	}
	// Credentials go to members only, and never from https to http.
	target = c.member(origin(target))
	usesTLS := slices.ContainsFunc(c.servers, func(u *url.URL) bool { return u.Scheme == schemeHTTPS })
	if target == nil || (usesTLS && target.Scheme != schemeHTTPS) {
		return reply{}, false
	}
	limited, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	q := call{method: http.MethodGet, path: path}
	r, err := c.send(limited, requestURL(target, q), q)
	return r, err == nil
}
