package tracing

import (
	"context"
	"net/http"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// Continue starts a span in the context's trace, and the caller ends that span. It never begins a new trace. If there is no
// tracer or no trace, it returns the context unchanged and a span that does nothing.
func Continue(ctx context.Context, t trace.Tracer, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	if t == nil || !trace.SpanContextFromContext(ctx).IsValid() {
		return ctx, noop.Span{}
	}
	return t.Start(ctx, name, options...)
}

// End ends a span. If err is not nil, End marks the span as failed, with reason as the description. It does not record the
// error's text, which can contain data from a request.
func End(span trace.Span, err error, reason string) {
	if err != nil && span.IsRecording() {
		span.SetStatus(codes.Error, reason)
	}
	span.End()
}

// Accept continues the trace in a request's traceparent header (W3C Trace Context), if any.
func Accept(ctx context.Context, header http.Header) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(header))
}

// TraceID returns the context's trace ID, or an empty string if the context has no trace.
func TraceID(ctx context.Context) string {
	if s := trace.SpanContextFromContext(ctx); s.IsValid() {
		return s.TraceID().String()
	}
	return ""
}
