package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

const (
	// failureKeys is small, because these sections measure timeouts and not processor speed.
	failureKeys = 3000
	// outageLoad is the duration of the load. It is long enough to replace a leader.
	outageLoad = 2 * time.Second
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
