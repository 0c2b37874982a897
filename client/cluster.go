package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	pathCluster = "/v1/cluster"
	pathSeed    = "/v1/seed"
	pathReady   = "/readyz"
)

// leaderPatience bounds requests for details that are optional.
const leaderPatience = 2 * time.Second

// Cluster returns members and leader as known to any node. Members in an answer of a
// configured server are trusted from then on.
func (c *Client) Cluster(ctx context.Context) (wire.Cluster, error) {
	cluster, _, err := c.clusterBy(ctx, call{})
	return cluster, err
}

// ClusterOfLeader is Cluster as known to the leader: only it knows the lag of others.
// Without a leader it is the answer of another node; that of a node without a cluster,
// which may have lost its disk, is used only if no other server has one.
func (c *Client) ClusterOfLeader(ctx context.Context) (wire.Cluster, error) {
	cluster, from, err := c.clusterBy(ctx, call{})
	if err == nil && cluster.ClusterID == "" {
		cluster, from = c.clusterOfOthers(ctx, cluster, from)
	}
	if err != nil || !slices.ContainsFunc(cluster.Nodes, func(n wire.Node) bool { return n.Lag < 0 }) {
		return cluster, err
	}
	leader := c.leaderIn(cluster)
	if leader == nil || origin(leader) == origin(from) || from.Scheme == schemeHTTPS && leader.Scheme != schemeHTTPS {
		return cluster, nil
	}
	limited, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	q := call{method: http.MethodGet, path: pathCluster}
	r, err := c.send(limited, requestURL(leader, q), q)
	if err != nil || r.status != http.StatusOK {
		return cluster, nil
	}
	better, err := decode[wire.Cluster](r)
	if err != nil || better.ClusterID != cluster.ClusterID {
		return cluster, nil
	}
	return better, nil
}

// clusterOfOthers returns the answer of the first other server that is in a cluster.
func (c *Client) clusterOfOthers(ctx context.Context, empty wire.Cluster, asked *url.URL) (wire.Cluster, *url.URL) {
	for _, server := range c.servers {
		if origin(server) == origin(asked) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, leaderPatience)
		q := call{method: http.MethodGet, path: pathCluster}
		r, err := c.send(limited, requestURL(server, q), q)
		cancel()
		if err != nil || r.status != http.StatusOK {
			continue
		}
		if cluster, err := decode[wire.Cluster](r); err == nil && cluster.ClusterID != "" {
			c.setMembers(cluster)
			return cluster, server
		}
	}
	return empty, asked
}

// leaderIn returns the base URL of the leader, nil if it is not trusted.
func (c *Client) leaderIn(cluster wire.Cluster) *url.URL {
	for _, node := range cluster.Nodes {
		if node.ID == cluster.Leader {
			return c.urlOf(node)
		}
	}
	return nil
}

// clusterBy also returns the base URL of the server that answered.
func (c *Client) clusterBy(ctx context.Context, q call) (wire.Cluster, *url.URL, error) {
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

// Ready returns the readiness of the first server that is ready, else of the last one that
// answered. A server that is not ready is not an error.
func (c *Client) Ready(ctx context.Context) (wire.Readiness, error) {
	q := call{method: http.MethodGet, path: pathReady}
	var answer wire.Readiness
	var answered bool
	var failure error
	for _, server := range c.candidates() {
		r, err := c.send(ctx, requestURL(server, q), q)
		if err == nil && r.status != http.StatusOK && r.status != http.StatusServiceUnavailable {
			err = decodeProblem(r)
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

// Seed returns whether the cluster has a seed, and the recipient for encrypting a new one.
func (c *Client) Seed(ctx context.Context) (wire.SeedStatus, error) {
	status, err := get[wire.SeedStatus](ctx, c, call{method: http.MethodGet, path: pathSeed})
	if err != nil {
		return status, fmt.Errorf("seed of the cluster: %w", err)
	}
	return status, nil
}

// PutSeed sets the cluster's seed, encrypted for the recipient from Seed. A Problem of
// type seed-exists means that the cluster has a different one, stale-recipient that the
// leader has changed.
func (c *Client) PutSeed(ctx context.Context, seed wire.SealedSeed) error {
	if _, err := c.do(ctx, call{method: http.MethodPut, path: pathSeed, json: seed}); err != nil {
		return fmt.Errorf("set the cluster's seed: %w", err)
	}
	return nil
}
