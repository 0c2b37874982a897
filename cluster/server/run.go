package server

import (
	"context"
	"errors"
	"fmt"
	"runtime/pprof"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// run serves until the context ends or the node fails. Then it shuts down in this order: it rejects
// new work, transfers leadership, waits for load balancers to notice (--drain), and finishes the
// open requests.
func (c *components) run(ctx context.Context, o *nodeOptions) error {
	controllers := c.controllers()
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	g, background := errgroup.WithContext(background)
	g.Go(func() error { return c.cluster.Run(background) })
	for _, run := range c.backgroundTasks() {
		g.Go(func() error { return run(background) })
	}
	var failure error
	select {
	case <-c.cluster.MayStart():
		c.node.Start(controllers...)
		// The signer waits too, because it signs some messages without a leadership session.
		if c.signer != nil {
			g.Go(func() error { return c.signerAPI.Serve(background, c.signerListener, c.tls) })
		}
		failure = c.awaitEnd(ctx, background, o)
	case <-ctx.Done():
	case failure = <-c.node.Failed():
	case <-background.Done():
	}
	// firstErr is nil if none of the goroutines has failed.
	firstErr := context.Cause(background)
	stop()
	err := callWithTimeout(o.shutdown+stopTimeout, g.Wait)
	if errors.Is(err, errStillRunning) {
		err = errors.Join(firstErr, err)
	}
	return errors.Join(failure, err)
}

// awaitEnd returns once the node has failed, the background tasks have ended, or the context has
// ended and the node has drained.
func (c *components) awaitEnd(ctx, background context.Context, o *nodeOptions) error {
	select {
	case <-ctx.Done():
	case failure := <-c.node.Failed():
		return failure
	case <-background.Done():
		return nil
	}
	drained := time.After(o.drain)
	transfer, cancel := context.WithTimeout(background, o.shutdown)
	if err := c.node.StepDown(transfer); err != nil {
		c.log.Warn("leadership transfer failed", "error", err)
	}
	cancel()
	// Wait for --drain, because load balancers need time to notice that this node is not ready.
	select {
	case <-drained:
	case failure := <-c.node.Failed():
		return failure
	case <-background.Done():
	}
	return nil
}

// backgroundTasks returns the functions that run on every node, whether or not it is the leader.
// They also run before the node is started, so that the API can say what it waits for.
func (c *components) backgroundTasks() []func(context.Context) error {
	list := []func(context.Context) error{
		func(ctx context.Context) error { c.node.LogReadiness(ctx); return nil },
		func(ctx context.Context) error { return c.sealer.Run(ctx, c.node.View) },
		func(ctx context.Context) error { return c.deposits.Index().Run(ctx, c.node.View) },
		func(ctx context.Context) error { return c.api.Serve(ctx, c.listener, c.tls) },
		func(ctx context.Context) error { c.overview.Reports.Run(ctx, c.node.Status); return nil },
		func(ctx context.Context) error { c.caches.Run(ctx); return nil },
		func(ctx context.Context) error { c.freshness.Run(ctx); return nil },
		func(ctx context.Context) error { c.node.WallClock().Run(ctx); return nil },
	}
	// This task waits for a channel of the whole process, which would stop a test's virtual time.
	if c.sockets.listenInMemory == nil {
		list = append(list, c.logUnlockedMemory)
	}
	for _, source := range c.certificates.sources() {
		list = append(list, func(ctx context.Context) error { source.Run(ctx); return nil })
	}
	if c.podTokens != nil {
		list = append(list, func(ctx context.Context) error {
			c.podTokens.FollowKeys(ctx, c.tokenReviewer.PublicKeys, c.log)
			return nil
		})
		list = append(list, func(ctx context.Context) error { c.podTokens.Probe(ctx); return nil })
	}
	if c.epochLedger != nil {
		list = append(list, func(ctx context.Context) error { c.epochLedger.Run(ctx); return nil })
	}
	if c.genesis != nil {
		list = append(list, func(ctx context.Context) error { c.genesis.Watch(ctx); return nil })
	}
	if c.networkCache != nil {
		list = append(list, func(ctx context.Context) error {
			c.networkCache.syncGenesisTime(ctx, c.node.View, c.log)
			return nil
		})
	}
	if c.podWatcher != nil {
		list = append(list, c.podWatcher.Run)
	}
	if c.auditFile != nil {
		list = append(list, c.auditFile.Run)
	}
	if c.signer != nil {
		list = append(list, c.signer.Run)
	}
	if c.replicaWatcher != nil {
		list = append(list, c.replicaWatcher.Run)
	}
	if c.backups != nil {
		list = append(list, c.backups.Run)
	}
	return list
}

const (
	// stopTimeout is how long the background goroutines may take to stop, in addition to
	// --shutdown-timeout.
	stopTimeout = 20 * time.Second
	// closeTimeout limits closing the node, which includes waiting for the leader's controllers.
	closeTimeout = 30 * time.Second
)

var errStillRunning = errors.New("shutdown timed out: exiting with goroutines still running")

// callWithTimeout calls do and waits for it, but no longer than limit, because a process that hangs
// would never be restarted. After a timeout, the error wraps errStillRunning and contains the
// stacks of all goroutines.
func callWithTimeout(limit time.Duration, do func() error) error {
	done := make(chan error, 1)
	// If do hangs, this goroutine remains until the process exits.
	go func() { done <- do() }()
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		return fmt.Errorf("%w, after %v:\n%s", errStillRunning, limit, &stacks)
	}
}

// close closes the node and its files. It may only be called after all goroutines of run have
// ended.
func (c *components) close() error {
	return errors.Join(c.node.Close(), c.deposits.Index().Close(), c.closeAuditFile())
}

// closeUnstarted closes what was opened for a node that never ran.
func (c *components) closeUnstarted() {
	_ = c.closeAuditFile()
	if c.listener != nil {
		_ = c.listener.Close()
	}
	if c.signerListener != nil {
		_ = c.signerListener.Close()
	}
	if c.node != nil {
		_ = callWithTimeout(closeTimeout, c.node.Close)
	} else if c.link != nil {
		_ = c.link.Close()
	}
}
