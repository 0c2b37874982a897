package node

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/tracing"
)

// ReadBarrier returns once this node has applied everything that was committed before the call,
// so that a View taken afterwards is linearizable. It usually writes nothing. The error wraps
// [ErrNotLeader] if this node does not lead.
func (n *Node) ReadBarrier(ctx context.Context) error {
	return n.awaitTracedRound(ctx, func(s *Session) chan chan error { return s.readers })
}

// Barrier waits until this leader has applied every entry in its log. Unlike [Node.ReadBarrier], it
// also waits for entries that are not committed yet. Use it before reading the state in order to
// decide which command to propose. Concurrent callers share one log entry.
func (n *Node) Barrier(ctx context.Context) error {
	return n.awaitTracedRound(ctx, func(s *Session) chan chan error { return s.barriers })
}

func (n *Node) awaitTracedRound(ctx context.Context, queue func(*Session) chan chan error) error {
	began := time.Now()
	ctx, span := tracing.Continue(ctx, n.cfg.Tracer, "barrier")
	err := n.awaitRound(ctx, queue)
	n.metrics.barrierDuration.Observe(time.Since(began).Seconds())
	tracing.End(span, err, "no barrier")
	return err
}

func (n *Node) awaitRound(ctx context.Context, queue func(*Session) chan chan error) error {
	s := n.session.Load()
	if s == nil {
		return ErrNotLeader
	}
	answer := make(chan error, 1)
	select {
	case queue(s) <- answer:
	case <-s.done:
		return ErrNotLeader
	case <-ctx.Done():
		return fmt.Errorf("barrier: %w", ctx.Err())
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return fmt.Errorf("barrier: %w", ctx.Err())
	}
}

// serveInRounds answers the requests in queue in batches. It collects all waiting requests, calls
// round once, and sends the result to each of them.
func serveInRounds(ctx context.Context, queue <-chan chan error, round func() error) {
	for {
		var waiting []chan error
		select {
		case <-ctx.Done():
			return
		case r := <-queue:
			waiting = append(waiting, r)
		}
		for more := true; more; {
			select {
			case r := <-queue:
				waiting = append(waiting, r)
			default:
				more = false
			}
		}
		err := round()
		for _, r := range waiting {
			r <- err
		}
	}
}

// serveReaders answers linearizable reads until the context ends. For each batch of reads, it
// verifies that this node still leads by asking the voters for their terms. If no majority confirms
// the term, it falls back to committing a Raft barrier. That happens when members report
// another term, or answer too late.
func (s *Session) serveReaders(ctx context.Context) {
	reads := s.node.raft.NewReadIndex(s.term)
	defer reads.Close()
	serveInRounds(ctx, s.readers, func() error {
		if s.confirmRead(ctx, reads) {
			return nil
		}
		return s.barrier()
	})
}

// confirmRead reports whether this node still leads, and has applied everything that was committed
// before the call.
func (s *Session) confirmRead(ctx context.Context, reads *consensus.ReadIndex) bool {
	n := s.node
	failpoint.BeforeRaft()
	limit := time.NewTimer(n.cfg.LeaseTimeout)
	defer limit.Stop()
	index, confirmed := reads.Confirm(ctx, limit.C)
	if !confirmed {
		return false
	}
	for n.replica.applied.Load() < index {
		select {
		case <-n.replica.advanced:
		case <-limit.C:
			return false
		}
	}
	return !n.replica.broken.Load()
}

func (s *Session) barrier() error {
	failpoint.BeforeRaft()
	future := s.node.raft.Barrier(enqueueTimeout)
	err := future.Error()
	if err == nil && s.node.replica.broken.Load() {
		err = errBroken // This node has not applied the whole log.
	}
	if err == nil {
		if entry, ok := future.(raft.IndexFuture); ok {
			// Raft does not pass barriers to the state machine, so record the index here.
			s.node.replica.advance(entry.Index())
		}
		return nil
	}
	// A failed barrier changes nothing, so every error can be reported as ErrNotLeader.
	return fmt.Errorf("%w: barrier: %w", ErrNotLeader, err)
}
