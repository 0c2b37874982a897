package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// Config configures the export of spans.
type Config struct {
	// Endpoint is the base URL of an OTLP/HTTP receiver. If it is empty, the variables
	// OTEL_EXPORTER_OTLP_… apply; without them no spans are created.
	Endpoint string
	// Version is the program's version, and Node is the node's name. They identify the process in
	// its spans.
	Version, Node string
	Logger        *slog.Logger
	// Env reads environment variables. If it is nil, os.Getenv is used. The SDK reads the variables
	// for sampling, batching and the resource directly from the process environment.
	Env func(string) string
}

// Tracing creates and exports spans; the zero value creates none.
type Tracing struct {
	provider *sdktrace.TracerProvider
	exporter *exporter
}

// New configures tracing without connecting. Errors wrap [ErrConfig].
func New(ctx context.Context, cfg Config) (*Tracing, error) {
	if cfg.Env == nil {
		cfg.Env = os.Getenv
	}
	s, err := readSettings(cfg.Endpoint, cfg.Env)
	if s == nil || err != nil {
		return &Tracing{}, err
	}
	e, err := newExporter(ctx, s, cfg.Logger)
	if err != nil {
		return nil, err
	}
	described, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "keysteward"), attribute.String("service.version", cfg.Version),
		attribute.String("service.instance.id", cfg.Node),
	), resource.WithTelemetrySDK(), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("%w: OTEL_RESOURCE_ATTRIBUTES: %w", ErrConfig, err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(e), sdktrace.WithResource(described))
	return &Tracing{provider: provider, exporter: e}, nil
}

// Tracer returns the tracer of this process, or nil if no spans are exported.
func (t *Tracing) Tracer() trace.Tracer {
	if t.provider == nil {
		return nil
	}
	return t.provider.Tracer("github.com/keysteward/keysteward")
}

// Register registers the metrics of the exporter, if any.
func (t *Tracing) Register(r prometheus.Registerer) error {
	if t.exporter == nil {
		return nil
	}
	if err := r.Register(t.exporter.spans); err != nil {
		return fmt.Errorf("register tracing metrics: %w", err)
	}
	return nil
}

// Stop exports the remaining spans. It gives up when the context ends.
func (t *Tracing) Stop(ctx context.Context) error {
	if t.provider == nil {
		return nil
	}
	if err := t.provider.Shutdown(ctx); err != nil {
		return fmt.Errorf("send the last spans: %w", err)
	}
	return nil
}

// Continue starts a span in the context's trace, and the caller ends that span. It never begins a
// new trace. If there is no tracer or no trace, it returns the context unchanged and a span that
// does nothing.
func Continue(
	ctx context.Context, t trace.Tracer, name string, options ...trace.SpanStartOption,
) (context.Context, trace.Span) {
	if t == nil || !trace.SpanContextFromContext(ctx).IsValid() {
		return ctx, noop.Span{}
	}
	return t.Start(ctx, name, options...)
}

// End ends a span. If err is not nil, End marks the span as failed, with reason as the description.
// It does not record the error's text, which can contain data from a request.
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
