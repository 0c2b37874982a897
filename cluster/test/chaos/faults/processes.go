package faults

import (
	"context"
	"fmt"
	"syscall"
	"time"
)

const killTime = 10 * time.Second

// Kill kills a node (SIGKILL). The fault is healed by a restart.
func (s Cluster) Kill(i int) Fault {
	return New("kill "+NodeName(i), func(ctx context.Context) (func(context.Context) error, error) {
		return s.start(i), s.kill(ctx, i)
	})
}

// Pause pauses a node (SIGSTOP). The fault is healed by SIGCONT.
func (s Cluster) Pause(i int) Fault {
	return New("pause "+NodeName(i), func(context.Context) (func(context.Context) error, error) {
		heal := func(context.Context) error { return s.Nodes.Signal(i, syscall.SIGCONT) }
		return heal, s.Nodes.Signal(i, syscall.SIGSTOP)
	})
}

// kill sends SIGKILL and waits until the process has ended.
func (s Cluster) kill(ctx context.Context, i int) error {
	if err := s.Nodes.Signal(i, syscall.SIGKILL); err != nil {
		return err
	}
	return s.awaitEnd(ctx, i, killTime)
}

func (s Cluster) awaitEnd(ctx context.Context, i int, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return s.Nodes.AwaitEnd(ctx, i)
}

// start returns a function that starts the node unless it is running.
func (s Cluster) start(i int) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := s.Nodes.StartNode(ctx, i); err != nil {
			return fmt.Errorf("restart: %w", err)
		}
		return nil
	}
}
