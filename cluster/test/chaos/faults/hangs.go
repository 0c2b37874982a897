package faults

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// runTime is how long a throttled process or disk works between two stops.
const runTime = 10 * time.Millisecond

// Frozen blocks every write to the disk until the fault is healed.
func (d *LoopDisk) Frozen() Fault {
	return New("disk of "+d.node+" frozen", func(context.Context) (func(context.Context) error, error) {
		return func(context.Context) error { return d.thaw() }, d.freeze()
	})
}

// Slow freezes the disk again and again, so that a write waits for up to the given time.
func (d *LoopDisk) Slow(by time.Duration) Fault {
	return throttle(fmt.Sprintf("disk of %s slow by %s", d.node, by), by, d.freeze, d.thaw)
}

// Starve lets a node run for only 10 ms after each stop of the given length, as a processor quota
// does. Unlike competing processes, this takes no processor time from the other nodes.
func (s Cluster) Starve(i int, stop time.Duration) Fault {
	return throttle(
		fmt.Sprintf("starve %s: it runs for %s after each %s", NodeName(i), runTime, stop),
		stop,
		func() error { return s.Nodes.Signal(i, syscall.SIGSTOP) },
		func() error { return s.Nodes.Signal(i, syscall.SIGCONT) },
	)
}

// throttle calls stop and resume in turn until the fault is healed. The last call is always resume.
func throttle(name string, stopTime time.Duration, stop, resume func() error) Fault {
	return New(name, func(ctx context.Context) (func(context.Context) error, error) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		ended := make(chan error, 1)
		go func() { ended <- alternate(ctx, stopTime, stop, resume) }()
		return func(context.Context) error {
			cancel()
			return <-ended
		}, nil
	})
}

func alternate(ctx context.Context, stopTime time.Duration, stop, resume func() error) error {
	for ctx.Err() == nil {
		if err := stop(); err != nil {
			return err
		}
		_ = sleep.For(ctx, stopTime)
		if err := resume(); err != nil {
			return err
		}
		_ = sleep.For(ctx, runTime)
	}
	return nil
}
