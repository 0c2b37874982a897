package main

import (
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

const siteRoundTrip = 30 * time.Millisecond

// measureSites measures a cluster whose nodes are far from each other and from all pods.
func measureSites(ctx context.Context, b *bench) (err error) {
	c := &linkedCluster{}
	defer func() { err = errors.Join(err, c.stop()) }()
	if err := c.start(ctx, b, "sites", linkedSize{keys: b.signingKeys, pods: signingPods}); err != nil {
		return err
	}
	c.delayAll(siteRoundTrip / 2)
	logProgress("  an epoch")
	epoch := c.votes.measureEpoch(ctx, "three sites", &c.conns)
	if err := ctx.Err(); err != nil {
		return err
	}
	b.figures = append(b.figures, epoch...)
	logProgress("  lost sites")
	leaderLost := failure{"the leader's site is lost", c.isolate, outageLoad}
	if err := b.add(c.measure(ctx, b.failovers, leaderLost)); err != nil {
		return err
	}
	// The loss of a follower needs fewer runs, because it involves no election and so no random
	// timeout.
	loseFollower := func(leader int) faults.Fault { return c.isolate((leader + 1) % linkedNodes) }
	return b.add(c.measure(ctx, (b.failovers+3)/4, failure{"a follower's site is lost", loseFollower, outageLoad}))
}

// delayAll delays each direction between two nodes, and between pods and nodes, for as long as the
// cluster runs.
func (c *linkedCluster) delayAll(by time.Duration) {
	for node := range linkedNodes {
		c.PodLinks.Delay(faults.Pods, node, by)
		c.PodLinks.Delay(node, faults.Pods, by)
		for other := range linkedNodes {
			if other != node {
				c.Links.Delay(node, other, by)
			}
		}
	}
}
