package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
)

const (
	startTimeout = 60 * time.Second
	pollInterval = 50 * time.Millisecond
)

// ErrNode means that a node has failed. Errors that wrap it include the last lines of the node's
// log.
var ErrNode = errors.New("node failed")

// newClient returns an API client with short timeouts.
func (cfg *clusterConfig) newClient(token string, servers ...string) (*client.Client, error) {
	c, err := client.New(client.Config{
		Servers: servers, TokenFile: token, CAFile: cfg.tls.ca(), UserAgent: "keysteward-local",
		RequestTimeout: 5 * time.Second, RetryFor: time.Second, BackoffMax: pollInterval, BackoffMin: pollInterval,
	})
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	return c, nil
}

// awaitReady waits until all nodes are ready. If one stops or is not ready in time, the error wraps
// ErrNode.
func awaitReady(ctx context.Context, v *supervisor) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, ErrNode)
	defer cancel()
	for i := range v.config.ports.API {
		if err := awaitNode(ctx, v, i); err != nil {
			return err
		}
	}
	return nil
}

func awaitNode(ctx context.Context, v *supervisor, i int) error {
	c, err := v.config.newClient("", v.config.apiURL(i))
	if err != nil {
		return err
	}
	defer c.Close()
	reason := "does not answer"
	err = await.Poll(ctx, func() (bool, error) {
		if dead := v.firstStopped(); dead >= 0 {
			reason = v.process(dead).outcome()
			i = dead
			return false, ErrNode
		}
		readiness, err := c.Ready(ctx)
		if err != nil {
			return false, nil //nolint:nilerr // not yet
		}
		reason = whyNotReady(readiness)
		return readiness.Ready, nil
	})
	if errors.Is(err, ErrNode) {
		return fmt.Errorf("%w: %s: %s. End of %s:\n%s",
			ErrNode, nodeName(i), reason, v.config.logPath(i), LogTail(v.config.logPath(i)))
	}
	return err
}

func whyNotReady(r wire.Readiness) string {
	var reasons []string
	for _, c := range r.Checks {
		if !c.Ok {
			reasons = append(reasons, c.Name+": "+c.Detail)
		}
	}
	return strings.Join(reasons, "; ")
}

// awaitMembers waits until the cluster has a leader, knows the API addresses of all members, and
// has a feature level. A new cluster gets its feature level once its members know each other's
// versions.
func awaitMembers(ctx context.Context, cfg *clusterConfig) (wire.Cluster, error) {
	var cluster wire.Cluster
	c, err := cfg.newClient(cfg.tokens.Viewer, cfg.apiURLs()...)
	if err != nil {
		return cluster, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var lastErr error
	err = await.Poll(ctx, func() (bool, error) {
		cluster, lastErr = c.Cluster(ctx)
		return lastErr == nil && hasLeaderAndAllMembers(cluster, cfg) && cluster.FeatureLevel > 0, nil
	})
	if err != nil {
		return cluster, fmt.Errorf("members are missing: %w", errors.Join(err, lastErr))
	}
	return cluster, nil
}

// awaitReports waits until `keysteward status` shows all members as reachable. A node that starts
// first finds the others down, and asks them again only after two seconds. The wait is only
// cosmetic, because the nodes are already ready. It therefore simply ends if the request fails.
func awaitReports(ctx context.Context, cfg *clusterConfig) error {
	const patience = 5 * time.Second
	c, err := cfg.newClient(cfg.tokens.Viewer, cfg.apiURLs()...)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	isUnreachable := func(m wire.MemberFigures) bool { return m.State == wire.MemberStateUnreachable }
	_ = await.Poll(ctx, func() (bool, error) {
		overview, err := c.Overview(ctx)
		return !slices.ContainsFunc(overview.Cluster.Members, isUnreachable), err
	})
	return nil
}

func hasLeaderAndAllMembers(c wire.Cluster, cfg *clusterConfig) bool {
	for i := range cfg.ports.Raft {
		if n := findMember(c, cfg, i); n == nil || n.API != cfg.apiURL(i) {
			return false
		}
	}
	return c.Leader != ""
}

// findMember finds a node by its Raft address, which never changes.
func findMember(c wire.Cluster, cfg *clusterConfig, i int) *wire.Node {
	for j := range c.Nodes {
		if c.Nodes[j].Raft == loopbackAddress(cfg.ports.Raft[i]) {
			return &c.Nodes[j]
		}
	}
	return nil
}
