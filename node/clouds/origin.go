package clouds

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/node/tracing"
)

// origin returns the API request that caused the task, if this leader received it. Renewals have no
// origin.
func (t *cloudTask) origin() tracing.Origin {
	_, row, _ := t.worker.row(t.key.rowKey)
	if t.key.kind == taskCertificate && row.GetPem() != "" {
		return tracing.Origin{}
	}
	return t.worker.cfg.Origins.Of(tracing.Cloud(t.key.project, t.key.cloud))
}

// startSpan starts a span for work in the Kubernetes cluster. If an API request caused the work,
// the span joins the trace of that request.
func (t *cloudTask) startSpan(ctx context.Context, name string) (context.Context, trace.Span) {
	if t.worker.cfg.Tracer == nil {
		return tracing.Continue(ctx, nil, name)
	}
	origin := t.origin()
	if !trace.SpanContextFromContext(ctx).IsValid() {
		ctx = origin.Context(ctx)
	}
	attributes := trace.WithAttributes(
		attribute.String("keysteward.request_id", origin.RequestID),
		attribute.String("keysteward.certificate", t.key.String()),
		attribute.String("keysteward.cluster", t.worker.key.String()),
	)
	return tracing.Continue(ctx, t.worker.cfg.Tracer, name, trace.WithSpanKind(trace.SpanKindClient), attributes)
}

// logAttrs returns the task's log attributes, including the ID of the API request that caused the
// task.
func (t *cloudTask) logAttrs(more ...any) []any {
	list := append([]any{"certificate", t.key.String()}, more...)
	if id := t.origin().RequestID; id != "" {
		list = append(list, "request_id", id)
	}
	return list
}
