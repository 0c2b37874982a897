package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	pathCluster = "/v1/cluster"
	pathSeed    = "/v1/seed"
	pathReady   = "/readyz"
)

// optionalTimeout is the timeout of a request for optional details. The call succeeds even if such
// a request fails.
const optionalTimeout = 2 * time.Second

// Cluster returns the members and the leader, as known to whichever node answers. If that node is a
// configured server, the client trusts the listed members from then on.
func (c *Client) Cluster(ctx context.Context) (wire.Cluster, error) {
	cluster, _, err := c.clusterAndServer(ctx, call{})
	return cluster, err
}

// ClusterOfLeader returns the members as the leader sees them, because only the leader knows how
// far each member lags. If the leader is not available, it returns another node's answer. A node
// that belongs to no cluster may have lost its disk or been removed, so its answer is used only if
// no other server reports a cluster.
func (c *Client) ClusterOfLeader(ctx context.Context) (wire.Cluster, error) {
	cluster, from, err := c.clusterAndServer(ctx, call{})
	if err == nil && !isFromMember(cluster) {
		cluster, from = c.clusterFromOtherServers(ctx, cluster, from)
	}
	if err != nil || !slices.ContainsFunc(cluster.Nodes, func(n wire.Node) bool { return n.Lag < 0 }) {
		return cluster, err
	}
	leader := c.trustedLeaderURL(cluster)
	if leader == nil || origin(leader) == origin(from) || (from.Scheme == schemeHTTPS && leader.Scheme != schemeHTTPS) {
		return cluster, nil
	}
	limited, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	q := call{method: http.MethodGet, path: pathCluster}
	r, err := c.send(limited, requestURL(leader, q), q)
	if err != nil || r.status != http.StatusOK {
		return cluster, nil
	}
	leadersView, err := decode[wire.Cluster](r)
	if err != nil || leadersView.ClusterID != cluster.ClusterID {
		return cluster, nil
	}
	return leadersView, nil
}

func isFromMember(cluster wire.Cluster) bool { return cluster.ClusterID != "" && !cluster.Removed }

// clusterFromOtherServers asks the other configured servers in turn, and returns the first answer
// from a node that belongs to a cluster.
func (c *Client) clusterFromOtherServers(
	ctx context.Context, empty wire.Cluster, asked *url.URL,
) (wire.Cluster, *url.URL) {
	for _, server := range c.servers {
		if origin(server) == origin(asked) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, optionalTimeout)
		q := call{method: http.MethodGet, path: pathCluster}
		r, err := c.send(limited, requestURL(server, q), q)
		cancel()
		if err != nil || r.status != http.StatusOK {
			continue
		}
		if cluster, err := decode[wire.Cluster](r); err == nil && isFromMember(cluster) {
			c.setMembers(cluster)
			return cluster, server
		}
	}
	return empty, asked
}

// trustedLeaderURL returns the base URL of the leader, or nil if the leader is not a trusted
// server.
func (c *Client) trustedLeaderURL(cluster wire.Cluster) *url.URL {
	for _, node := range cluster.Nodes {
		if node.ID == cluster.Leader {
			return c.urlOf(node)
		}
	}
	return nil
}

// clusterAndServer fetches the cluster's members and leader. It also returns the base URL of the
// server that answered.
func (c *Client) clusterAndServer(ctx context.Context, q call) (wire.Cluster, *url.URL, error) {
	q.method = http.MethodGet
	q.path = pathCluster
	r, err := c.do(ctx, q)
	if err != nil {
		return wire.Cluster{}, nil, fmt.Errorf("cluster: %w", err)
	}
	cluster, err := decode[wire.Cluster](r)
	if err != nil {
		return cluster, nil, fmt.Errorf("cluster: %w", err)
	}
	if slices.ContainsFunc(c.servers, func(u *url.URL) bool { return origin(u) == origin(r.from) }) {
		c.setMembers(cluster)
	}
	return cluster, r.from, nil
}

// Ready returns the readiness of the first server that is ready. If no server is ready, it returns
// the last answer, and no error.
func (c *Client) Ready(ctx context.Context) (wire.Readiness, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	q := call{method: http.MethodGet, path: pathReady}
	var answer wire.Readiness
	var answered bool
	var failure error
	for _, server := range c.candidates() {
		r, err := c.send(ctx, requestURL(server, q), q)
		if err == nil && r.status != http.StatusOK && r.status != http.StatusServiceUnavailable {
			err = c.decodeProblem(r)
		}
		var one wire.Readiness
		if err == nil {
			one, err = decode[wire.Readiness](r)
		}
		if err != nil {
			failure = err
			continue
		}
		answer = one
		answered = true
		if one.Ready {
			return one, nil
		}
	}
	if answered {
		return answer, nil
	}
	return answer, fmt.Errorf("readiness: %w: %w", ErrUnavailable, failure)
}

// Seed returns whether the cluster has a seed, and the recipient (the leader's public key) to which
// a new seed must be encrypted.
func (c *Client) Seed(ctx context.Context) (wire.SeedStatus, error) {
	status, err := doAs[wire.SeedStatus](ctx, c, call{method: http.MethodGet, path: pathSeed})
	if err != nil {
		return status, fmt.Errorf("seed of the cluster: %w", err)
	}
	return status, nil
}

// PutSeed sets the cluster's seed, which must be encrypted to the public key (the recipient) that
// [Client.Seed] returned. A Problem of type seed-exists means that the cluster has a different
// seed. A Problem of type stale-recipient means that the leader has changed.
func (c *Client) PutSeed(ctx context.Context, seed wire.SealedSeed) error {
	if _, err := c.do(ctx, call{method: http.MethodPut, path: pathSeed, json: seed}); err != nil {
		return fmt.Errorf("set the cluster's seed: %w", err)
	}
	return nil
}

// ClusterOfAll is like [Client.ClusterOfLeader], but adds how far each member has indexed the
// deposit contract's logs. Only the member itself knows its progress, so the progress of an
// unreachable member stays empty. If the result of ClusterOfLeader shows no deposit index at all,
// no other member is asked.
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

// depositIndexOf asks a member for the progress of its deposit index. It returns the zero value if
// the member is unreachable.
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
	target = c.trustedServer(origin(target))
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

// Overview returns the cluster's statistics and the items that need attention. A node that knows no
// leader may be disconnected, so its answer is used only if no other server knows a leader. The
// answer of a removed node is used only if no other configured server is a member.
func (c *Client) Overview(ctx context.Context) (wire.Overview, error) {
	q := call{method: http.MethodGet, path: "/v1/overview"}
	overview, err := doAs[wire.Overview](ctx, c, q)
	if err != nil {
		return overview, fmt.Errorf("overview: %w", err)
	}
	if overview.Cluster.Leader != "" {
		return overview, nil
	}
	servers := c.candidates()
	if overview.Cluster.Removed {
		servers = c.servers
	}
	for _, server := range servers {
		r, ok := c.askMember(ctx, wire.Node{API: server.String()}, q.path)
		if !ok || r.status != http.StatusOK {
			continue
		}
		other, err := decode[wire.Overview](r)
		switch {
		case err != nil, other.Cluster.Removed:
		case other.Cluster.Leader != "":
			c.setLeader(server)
			return other, nil
		case overview.Cluster.Removed:
			overview = other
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
