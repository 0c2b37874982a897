package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/tracing"
)

// MaxCommandBytes is the maximum size of an encoded command.
const MaxCommandBytes = 1 << 20

const (
	maxBatch       = 256          // commands in one log entry
	maxBatchBytes  = 512 << 10    // of one log entry, unless a single command is larger
	queueLength    = 2 * maxBatch // without a buffer, each proposer would be woken twice
	enqueueTimeout = 5 * time.Second
)

// proposal is a command that waits for its outcome.
type proposal struct {
	cmd     []byte       // encoded by the proposer, so that invalid commands do not affect a shared entry
	done    chan outcome // buffered, because the proposer may have stopped waiting
	claimed atomic.Bool
}

// claim succeeds once: for a log entry, which then answers the proposal, or for the proposer, who
// withdraws it.
func (p *proposal) claim() bool { return p.claimed.CompareAndSwap(false, true) }

type outcome struct {
	value any
	err   error
	way   entryTiming // zero if no log entry was written
}

// Propose replicates and applies a command, and returns its value. It sets the command's
// version, session and wall clock, and keeps the command. The error wraps *fsm.Refusal if
// the state machine refused, [ErrNotLeader], [ErrTooLarge] or only the context's error if
// nothing happened, and [ErrUnknownOutcome] if the command may have been applied.
func (n *Node) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	s := n.session.Load()
	if s == nil || n.leaving.Load() {
		return nil, ErrNotLeader
	}
	return s.Propose(ctx, cmd)
}

// Propose is [Node.Propose] in this session. Once the session has ended, its commands are
// refused.
func (s *Session) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	began := time.Now()
	ctx, span := tracing.Continue(ctx, s.node.cfg.Tracer, "propose")
	o := s.propose(ctx, cmd)
	s.recordOutcome(ctx, span, cmd, began, o)
	return o.value, o.err
}

func (s *Session) propose(ctx context.Context, cmd *fsmpb.Command) outcome {
	cmd.Version = fsm.CommandVersion
	cmd.Session = s.term
	cmd.WallMs = failpoint.Now().UnixMilli()
	if no, ok := errors.AsType[*fsm.Refusal](s.node.View().Accepts(cmd)); ok {
		return outcome{err: refused(no)}
	}
	encoded, err := proto.Marshal(cmd)
	if err != nil {
		return outcome{err: fmt.Errorf("encode command: %w", err)}
	}
	if len(encoded) > MaxCommandBytes {
		return outcome{err: fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(encoded), MaxCommandBytes)}
	}
	return s.submit(ctx, &proposal{cmd: encoded, done: make(chan outcome, 1)})
}

// submit queues a proposal and waits for its outcome.
func (s *Session) submit(ctx context.Context, p *proposal) outcome {
	if s.offer(ctx, p) {
		select {
		case o := <-p.done:
			return o
		case <-s.done:
		case <-ctx.Done():
		}
	}
	if p.claim() {
		p.cmd = nil // it can stay in the queue for long
		if ctx.Err() != nil {
			return outcome{err: fmt.Errorf("command not proposed: %w", ctx.Err())}
		}
		return outcome{err: ErrNotLeader}
	}
	select { // coalesce answers every command that it claimed, also when the session ends
	case o := <-p.done:
		return o
	case <-ctx.Done():
		return outcome{err: fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())}
	}
}

// offer waits for room in the queue.
func (s *Session) offer(ctx context.Context, p *proposal) bool {
	select {
	case s.queue <- p:
		return true
	case <-s.done:
	case <-ctx.Done():
	}
	return false
}

// coalesce combines waiting commands into log entries, one at a time. It returns when the session
// ends and its last entry has an outcome.
func (s *Session) coalesce(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-s.queue:
			if ctx.Err() == nil && first.claim() {
				batch := s.gather(first)
				enqueued := time.Now()
				s.node.metrics.entry(len(batch), deliver(batch, s.enqueue(batch), enqueued))
			}
		}
	}
}

// gather returns the commands that are waiting now.
func (s *Session) gather(first *proposal) []*proposal {
	batch := []*proposal{first}
	size := len(first.cmd)
	for len(batch) < maxBatch && size < maxBatchBytes {
		select {
		case p := <-s.queue:
			if p.claim() {
				batch = append(batch, p)
				size += len(p.cmd)
			}
		default:
			return batch
		}
	}
	return batch
}

// PointEnqueue is where commands were taken from the queue, but not passed to Raft. Fault tests
// hold a leader here until it has lost and regained leadership.
const PointEnqueue failpoint.Name = "enqueue"

// enqueue passes an encoded [fsmpb.Batch] to Raft.
func (s *Session) enqueue(batch []*proposal) raft.ApplyFuture {
	size := 0
	for _, p := range batch {
		size += protowire.SizeTag(batchCommands) + protowire.SizeBytes(len(p.cmd))
	}
	entry := make([]byte, 0, size)
	for _, p := range batch {
		entry = protowire.AppendTag(entry, batchCommands, protowire.BytesType)
		entry = protowire.AppendBytes(entry, p.cmd)
	}
	failpoint.Reach(PointEnqueue)
	failpoint.BeforeRaft()
	return s.node.raft.Apply(entry, enqueueTimeout)
}

// batchCommands is the field number of commands in fsmpb.Batch.
const batchCommands protowire.Number = 1

// deliver waits for the log entry and answers its proposals.
func deliver(batch []*proposal, future raft.ApplyFuture, enqueued time.Time) entryTiming {
	results, err := applied(future, len(batch))
	way := timingOf(future, enqueued)
	for i, p := range batch {
		if err != nil {
			p.done <- outcome{err: err, way: way}
			continue
		}
		p.done <- outcome{value: results[i].Value, err: refused(results[i].Refusal), way: way}
	}
	return way
}

func refused(r *fsm.Refusal) error {
	switch {
	case r == nil:
		return nil
	case r.Code == fsm.StaleSession: // leadership ended before the command was written
		return fmt.Errorf("%w: %w", ErrNotLeader, refusalInWords{r})
	default:
		return fmt.Errorf("refused: %w", refusalInWords{r})
	}
}

// refusalInWords is a refusal with the text for people.
type refusalInWords struct{ *fsm.Refusal }

func (r refusalInWords) Error() string {
	return fmt.Sprintf("%s: %s", r.Code, refusaltext.Of(r.Detail))
}

func (r refusalInWords) Unwrap() error { return r.Refusal }

// applied waits for the results of a log entry. Only ErrNotLeader means that it was not
// written.
func applied(future raft.ApplyFuture, want int) ([]fsm.Result, error) {
	err := future.Error()
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return nil, fmt.Errorf("%w: %w", ErrNotLeader, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	entry, ok := future.Response().(appliedEntry)
	if !ok || len(entry.results) != want {
		return nil, fmt.Errorf("%w: unexpected response %T", ErrUnknownOutcome, future.Response())
	}
	return entry.results, nil
}
