package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/tracing"
)

// appliedEntry holds the results of the commands in one log entry, and the times at which applying
// it began and ended.
type appliedEntry struct {
	results      []fsm.Result
	began, ended time.Time
}

// entryTiming records when a log entry passed each step on the leader.
type entryTiming struct {
	index uint64
	// enqueued is when the entry was passed to Raft.
	enqueued time.Time
	// began and ended are when the state machine began and finished applying the entry. They are
	// zero if it was not applied.
	began time.Time
	ended time.Time
}

// timingOf returns the timing of a completed entry.
func timingOf(future raft.ApplyFuture, enqueued time.Time) entryTiming {
	timing := entryTiming{enqueued: enqueued}
	if e, ok := future.Response().(appliedEntry); ok {
		timing.index = future.Index()
		timing.began = e.began
		timing.ended = e.ended
	}
	return timing
}

var commandBody = (*fsmpb.Command)(nil).ProtoReflect().Descriptor().Oneofs().ByName("body")

// kindOf returns the name of the command's kind, such as sign_deposits.
func kindOf(cmd *fsmpb.Command) string {
	var f protoreflect.FieldDescriptor
	if cmd != nil {
		f = cmd.ProtoReflect().WhichOneof(commandBody)
	}
	if f == nil {
		return "none"
	}
	return string(f.Name())
}

// These are the outcomes of commands, as they appear in metrics and in the log.
const (
	outcomeDone    = "done"
	outcomeRefused = "refused"
	outcomeNever   = "not-written"
	outcomeUnknown = "unknown"
)

func outcomeOf(err error) string {
	_, refused := errors.AsType[*fsm.Refusal](err)
	switch {
	case err == nil:
		return outcomeDone
	case errors.Is(err, ErrUnknownOutcome):
		return outcomeUnknown
	case errors.Is(err, ErrNotLeader):
		return outcomeNever
	case refused:
		return outcomeRefused
	}
	// The command was too large, or the caller stopped waiting while it was still in the queue.
	return outcomeNever
}

// recordOutcome adds the outcome of a command to metrics, log and trace.
func (s *Session) recordOutcome(ctx context.Context, span trace.Span, cmd *fsmpb.Command, began time.Time, o outcome) {
	n := s.node
	result := outcomeOf(o.err)
	took := time.Since(began)
	n.metrics.countCommand(cmd, result)
	n.metrics.commandDuration.Observe(took.Seconds())
	n.recordTraceOrigin(ctx, cmd, o)
	if span.IsRecording() {
		s.trace(ctx, span, cmd, began, o)
		tracing.End(span, o.err, result)
	}
	level := n.cfg.RequestLevel
	if cmd.GetRequestId() == "" {
		// Controllers log their own work, so their commands need only debug level.
		level = min(level, slog.LevelDebug)
	}
	if cmd.GetTick() != nil || !n.log.Enabled(ctx, level) {
		return
	}
	attributes := []slog.Attr{
		slog.String("kind", kindOf(cmd)), slog.String("request_id", cmd.GetRequestId()), slog.String("outcome", result),
		slog.Uint64("session", s.term), slog.Duration("took", took),
	}
	// The Raft index is known only if the entry was applied. An applied entry always has the term
	// of the leadership session that proposed it, so s.term is the entry's term.
	if o.timing.index > 0 {
		attributes = append(attributes, slog.Uint64("index", o.timing.index), slog.Uint64("term", s.term))
	}
	if id := tracing.TraceID(ctx); id != "" {
		attributes = append(attributes, slog.String("trace_id", id))
	}
	n.log.LogAttrs(ctx, level, "command", attributes...)
}

// trace adds a child span for each step of a command: waiting in the queue, being committed, and
// being applied.
func (s *Session) trace(ctx context.Context, span trace.Span, cmd *fsmpb.Command, began time.Time, o outcome) {
	span.SetAttributes(
		attribute.String("keysteward.command", kindOf(cmd)),
		attribute.String("keysteward.request_id", cmd.GetRequestId()),
		attribute.Int64("keysteward.session", int64(s.term)),            //nolint:gosec // terms fit
		attribute.Int64("keysteward.raft_index", int64(o.timing.index)), //nolint:gosec // indexes fit
	)
	step := func(name string, from, to time.Time) {
		if from.IsZero() || to.IsZero() {
			return
		}
		_, part := s.node.cfg.Tracer.Start(ctx, name, trace.WithTimestamp(from))
		part.End(trace.WithTimestamp(to))
	}
	step("queue", began, o.timing.enqueued)
	step("commit", o.timing.enqueued, o.timing.began)
	step("apply", o.timing.began, o.timing.ended)
}

// recordTraceOrigin records which request asked for a pod's keys or acted on a logical cloud. The
// controller that later does the work can then refer to that request.
func (n *Node) recordTraceOrigin(ctx context.Context, cmd *fsmpb.Command, o outcome) {
	object := ""
	switch b := cmd.GetBody().(type) {
	case *fsmpb.Command_Allocate:
		// A Request in the result means that the pod has to wait for its keys.
		if got, ok := o.value.(fsm.Allocated); ok && got.Request != nil && o.err == nil {
			object = tracing.Pod(b.Allocate.GetPod().FullName())
		}
	case *fsmpb.Command_ActOnCloud:
		if o.err == nil {
			object = tracing.Cloud(b.ActOnCloud.GetProject(), b.ActOnCloud.GetCloud())
		}
	}
	if object == "" || cmd.GetRequestId() == "" {
		return
	}
	n.cfg.Origins.Note(object, tracing.Origin{RequestID: cmd.GetRequestId(), Span: trace.SpanContextFromContext(ctx)})
}
