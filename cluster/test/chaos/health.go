package main

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
)

// healthTime limits the wait for a healthy cluster after the last fault was healed.
const healthTime = 90 * time.Second

var errUnhealthy = overdueError("the cluster does not recover")

func (s *testCluster) ready(ctx context.Context, member int) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var r wire.Readiness
	return s.ask(ctx, s.Nodes.APIs()[member], "/readyz", nil, &r) == nil && r.Ready
}

// node returns the leader's view of a member, nil if there is none.
func (s *testCluster) node(ctx context.Context, member int) *wire.Node {
	for _, api := range s.Nodes.APIs() {
		if c, leads := s.clusterStatus(ctx, api); leads {
			return s.nodeIn(c, member)
		}
	}
	return nil
}

// idOf returns the ID of a member, or "" if no node knows it.
func (s *testCluster) idOf(ctx context.Context, member int) string {
	for _, api := range s.Nodes.APIs() {
		c, _ := s.clusterStatus(ctx, api)
		if n := s.nodeIn(c, member); n != nil {
			return n.ID
		}
	}
	return ""
}

func (s *testCluster) nodeIn(c wire.Cluster, member int) *wire.Node {
	i := slices.IndexFunc(c.Nodes, func(n wire.Node) bool { return n.Raft == s.Nodes.RaftAddress(member) })
	if i < 0 {
		return nil
	}
	return &c.Nodes[i]
}

// clusterStatus reads the cluster's status from a node. leads is true if the node is the leader.
func (s *testCluster) clusterStatus(ctx context.Context, api string) (c wire.Cluster, leads bool) {
	return s.clusterStatusWithin(ctx, api, time.Second)
}

func (s *testCluster) clusterStatusWithin(
	ctx context.Context, api string, limit time.Duration,
) (c wire.Cluster, leads bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if s.ask(ctx, api, "/v1/cluster", nil, &c) != nil {
		return c, false
	}
	for _, n := range c.Nodes {
		if n.ID == c.Leader && n.API == api {
			return c, true
		}
	}
	return c, false
}

// awaitVoter waits until a node is ready and a voter.
func (s *testCluster) awaitVoter(ctx context.Context, member int) error {
	return await.For(ctx, diskTime, errNotBack, func() bool {
		n := s.node(ctx, member)
		return n != nil && n.Voter && s.ready(ctx, member)
	})
}

// awaitHealth waits until all nodes are ready voters and there are no other members.
func (s *testCluster) awaitHealth(ctx context.Context) error {
	return await.For(ctx, healthTime, errUnhealthy, func() bool {
		for i := range s.count {
			if !s.ready(ctx, i) {
				return false
			}
		}
		for _, api := range s.Nodes.APIs() {
			c, leads := s.clusterStatus(ctx, api)
			if !leads {
				continue
			}
			voters := 0
			for _, n := range c.Nodes {
				if n.Voter {
					voters++
				}
			}
			return voters == s.count && len(c.Nodes) == s.count
		}
		return false
	})
}
