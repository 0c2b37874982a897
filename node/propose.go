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
	// maxBatch is the maximum number of commands in one log entry.
	maxBatch = 256
	// maxBatchBytes limits the size of a log entry: once an entry has reached this size, no more
	// commands are added.
	maxBatchBytes = 512 << 10
	// queueLength is the capacity of the proposal queue. With an unbuffered queue, each proposer
	// would be woken twice.
	queueLength    = 2 * maxBatch
	enqueueTimeout = 5 * time.Second
)

// proposal is a command that waits for its outcome.
type proposal struct {
	// cmd is the encoded command. The proposing goroutine encodes it, so that an encoding error
	// cannot affect the other commands in the same log entry.
	cmd []byte
	// done is buffered, because the proposer may have stopped waiting.
	done    chan outcome
	claimed atomic.Bool
}

// claim takes ownership of the proposal, and succeeds only once. Either coalesce claims the
// proposal and later answers it, or the proposer claims it to withdraw it.
func (p *proposal) claim() bool { return p.claimed.CompareAndSwap(false, true) }

type outcome struct {
	value any
	err   error
	// timing is zero if no log entry was written.
	timing entryTiming
}

// Propose replicates and applies a command, and returns the command's result. It takes ownership of
// the command and sets its version, session and wall clock time.
//
// If the state machine refused the command, the error wraps a *fsm.Refusal. If the command may have
// been applied, the error wraps [ErrUnknownOutcome]. After any other error, such as [ErrNotLeader],
// [ErrTooLarge] or the context's error, nothing has happened.
func (n *Node) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	s := n.session.Load()
	if s == nil || n.leaving.Load() {
		return nil, ErrNotLeader
	}
	return s.Propose(ctx, cmd)
}

// Propose replicates and applies a command within this leadership session. Once the session has
// ended, its commands are refused. See [Node.Propose] for the result and the errors.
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
	cmd.WallMs = s.node.wallClock.Timestamp().UnixMilli()
	if refusal, ok := errors.AsType[*fsm.Refusal](s.node.View().Accepts(cmd)); ok {
		return outcome{err: refusalError(refusal)}
	}
	if err := s.node.WrongNetwork(); err != nil && !fsm.SuitsAnyNetwork(cmd) {
		return outcome{err: err}
	}
	encoded, err := proto.Marshal(cmd)
	if err != nil {
		return outcome{err: fmt.Errorf("encode command: %w", err)}
	}
	if len(encoded) > MaxCommandBytes {
		return outcome{err: fmt.Errorf("%w: %d bytes, expected at most %d", ErrTooLarge, len(encoded), MaxCommandBytes)}
	}
	return s.submit(ctx, &proposal{cmd: encoded, done: make(chan outcome, 1)})
}

// submit queues a proposal and waits for its outcome.
func (s *Session) submit(ctx context.Context, p *proposal) outcome {
	// Check the context before queuing. A controller of an ended session may still be running, and
	// its canceled context keeps its commands out of a later session.
	if ctx.Err() == nil && s.addToQueue(ctx, p) {
		select {
		case o := <-p.done:
			return o
		case <-s.done:
		case <-ctx.Done():
		}
	}
	if p.claim() {
		// The withdrawn proposal can stay in the queue for a long time, so release the command's
		// memory now.
		p.cmd = nil
		if ctx.Err() != nil {
			return outcome{err: fmt.Errorf("command not proposed: %w", ctx.Err())}
		}
		return outcome{err: ErrNotLeader}
	}
	// coalesce has claimed the proposal, and it answers every claimed proposal even if the session
	// ends.
	select {
	case o := <-p.done:
		return o
	case <-ctx.Done():
		return outcome{err: fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())}
	}
}

// addToQueue adds a proposal to the queue. It returns false if the session or the context ends
// while the queue is full.
func (s *Session) addToQueue(ctx context.Context, p *proposal) bool {
	select {
	case s.queue <- p:
		return true
	case <-s.done:
	case <-ctx.Done():
	}
	return false
}

// coalesce combines waiting commands into log entries, and passes one entry at a time to Raft. It
// returns when the session has ended and the outcome of the last entry has been delivered.
func (s *Session) coalesce(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-s.queue:
			if ctx.Err() == nil && first.claim() {
				batch := s.collectBatch(first)
				enqueued := time.Now()
				s.node.metrics.observeEntry(len(batch), deliver(batch, s.enqueue(batch), enqueued))
			}
		}
	}
}

// collectBatch claims and returns the proposals that are waiting now, as many as fit into one log
// entry.
func (s *Session) collectBatch(first *proposal) []*proposal {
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

// PointEnqueue is the failpoint between taking commands from the queue and passing them to Raft.
// Fault tests hold a leader here until it has lost and regained leadership.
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

// deliver waits until the log entry is applied or has failed, and sends each proposal its outcome.
func deliver(batch []*proposal, future raft.ApplyFuture, enqueued time.Time) entryTiming {
	results, err := awaitResults(future, len(batch))
	timing := timingOf(future, enqueued)
	for i, p := range batch {
		if err != nil {
			p.done <- outcome{err: err, timing: timing}
			continue
		}
		p.done <- outcome{value: results[i].Value, err: refusalError(results[i].Refusal), timing: timing}
	}
	return timing
}

func refusalError(r *fsm.Refusal) error {
	switch {
	case r == nil:
		return nil
	case r.Code == fsm.StaleSession: // The leadership ended before the command was written.
		return fmt.Errorf("%w: %w", ErrNotLeader, readableRefusal{r})
	default:
		return fmt.Errorf("refused: %w", readableRefusal{r})
	}
}

// readableRefusal is a refusal whose error message uses the wording for users from package
// refusaltext.
type readableRefusal struct{ *fsm.Refusal }

func (r readableRefusal) Error() string {
	return fmt.Sprintf("%s: %s", r.Code, refusaltext.Of(r.Detail))
}

func (r readableRefusal) Unwrap() error { return r.Refusal }

// awaitResults waits for the results of a log entry. Only an error that wraps ErrNotLeader
// guarantees that the entry was not written.
func awaitResults(future raft.ApplyFuture, want int) ([]fsm.Result, error) {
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

// These are the errors of proposals and reads. If the state machine refuses a command, the error
// wraps a *fsm.Refusal instead.
var (
	// ErrNotLeader means that this node has no leadership session. Nothing was changed.
	ErrNotLeader = errors.New("not the leader")
	// ErrUnknownOutcome means that the command may have been applied, or may still be applied
	// later. Every command can be repeated safely.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrTooLarge means that the command exceeds MaxCommandBytes. Nothing was changed.
	ErrTooLarge = errors.New("command too large")
	// ErrSealed means that this node has no usable key-encryption key.
	ErrSealed = errors.New("sealed")
)
