package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node"
)

const (
	// failureKeys is small, because these sections measure timeouts and not processor speed.
	failureKeys = 3000
	// outageLoad and stallLoad are durations of the load. outageLoad is long enough to replace a
	// leader, and stallLoad covers a stall and the recovery from it.
	outageLoad = 2 * time.Second
	stallLoad  = 600 * time.Millisecond
	// leaderStallLoad keeps the stalls apart. A leader that stalls twice within four heartbeat
	// timeouts gives up its leadership on purpose.
	leaderStallLoad = 4 * node.DefaultHeartbeatTimeout
	stallTime       = 300 * time.Millisecond
)

func measureHangingDisk(ctx context.Context, b *bench) error {
	if err := faults.CheckLoopDisks(); err != nil {
		b.leftOut = append(b.leftOut, fmt.Sprintf("hanging-disk, which needs Linux and root: %v", err))
		return nil
	}
	return b.withLinked(ctx, func(c *linkedCluster) ([]figure, error) {
		freeze := func(leader int) faults.Fault { return c.disks[leader].Frozen() }
		return c.measure(ctx, b.failovers, failure{"the leader's disk hangs", freeze, outageLoad})
	})
}

func measureLostNode(ctx context.Context, b *bench) error {
	return b.withLinked(ctx, func(c *linkedCluster) ([]figure, error) {
		return c.measure(ctx, b.failovers, failure{"the leader's machine is lost", c.isolate, outageLoad})
	})
}

func measureStalls(ctx context.Context, b *bench) error {
	return b.withLinked(ctx, func(c *linkedCluster) ([]figure, error) {
		return c.measure(ctx, b.failovers,
			failure{"stall of the leader", func(leader int) faults.Fault { return c.stall(leader) }, leaderStallLoad},
			failure{
				"stall of a follower",
				func(leader int) faults.Fault { return c.stall(followerOf(leader)) },
				stallLoad,
			},
			failure{"stall of all nodes", func(int) faults.Fault { return c.stall(0, 1, 2) }, stallLoad},
		)
	})
}

func followerOf(leader int) int { return (leader + 1) % linkedNodes }

// measure repeats each failure. After an error it returns the figures of the earlier failures.
func (c *linkedCluster) measure(ctx context.Context, runs int, failures ...failure) (figures []figure, err error) {
	for _, f := range failures {
		results, err := c.repeat(ctx, f, runs)
		if err != nil {
			return figures, err
		}
		figures = append(figures, results.figures(f.name)...)
	}
	return figures, nil
}

// isolate makes a node silent for members and proxies, without refusing or resetting any
// connection. Its process is paused too, so that it uses no processor time and does not reach
// Kubernetes.
func (c *linkedCluster) isolate(i int) faults.Fault {
	return combineFaults("lose the machine of "+faults.NodeName(i), c.Isolate(i), c.BlockPods(i), c.Pause(i))
}

// stall pauses these nodes for stallTime.
func (c *linkedCluster) stall(nodes ...int) faults.Fault {
	var pauses []faults.Fault
	for _, i := range nodes {
		pauses = append(pauses, c.Pause(i))
	}
	return faults.New("stall", func(ctx context.Context) (func(context.Context) error, error) {
		resume, err := combineFaults("pause", pauses...).Inject(ctx)
		if err != nil {
			return nil, err
		}
		resumed := make(chan error, 1)
		time.AfterFunc(stallTime, func() { resumed <- resume(context.WithoutCancel(ctx)) })
		return func(context.Context) error { return <-resumed }, nil
	})
}

// combineFaults returns one fault that consists of several.
func combineFaults(name string, parts ...faults.Fault) faults.Fault {
	return faults.New(name, func(ctx context.Context) (func(context.Context) error, error) {
		var heals []func(context.Context) error
		healAll := func(ctx context.Context) (err error) {
			for _, heal := range heals {
				err = errors.Join(err, heal(ctx))
			}
			return err
		}
		for _, part := range parts {
			heal, err := part.Inject(ctx)
			if err != nil {
				return nil, errors.Join(err, healAll(ctx))
			}
			heals = append(heals, heal)
		}
		return healAll, nil
	})
}
