package server

import (
	"errors"
	"fmt"
	"runtime/pprof"
	"strings"
	"time"
)

const (
	// stopTimeout is how long the background goroutines may take to stop, in addition to --shutdown-timeout.
	stopTimeout = 20 * time.Second
	// closeTimeout limits closing the node, which includes waiting for the leader's controllers.
	closeTimeout = 30 * time.Second
)

var errStillRunning = errors.New("shutdown timed out: exiting with goroutines still running")

// within calls do and waits for it, but no longer than limit, because a process that hangs would never be restarted. After a
// timeout, the error wraps errStillRunning and contains the stacks of all goroutines.
func within(limit time.Duration, do func() error) error {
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

// close closes the node and its files. It may only be called after all goroutines of run have ended.
func (c *components) close() error {
	return errors.Join(c.node.Close(), c.deposits.Index().Close(), c.closeAuditFile())
}

// abandon closes what was opened for a node that never ran.
func (c *components) abandon() {
	_ = c.closeAuditFile()
	if c.listener != nil {
		_ = c.listener.Close()
	}
	if c.signerListener != nil {
		_ = c.signerListener.Close()
	}
	if c.node != nil {
		_ = within(closeTimeout, c.node.Close)
	} else if c.link != nil {
		_ = c.link.Close()
	}
}
