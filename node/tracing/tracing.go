package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// Config configures the export of spans.
type Config struct {
	// Endpoint is the base URL of an OTLP/HTTP receiver. If it is empty, the variables
	// OTEL_EXPORTER_OTLP_… apply; without them no spans are created.
	Endpoint string
	// Version is the program's version, and Node is the node's name. They identify the process in its spans.
	Version, Node string
	Logger        *slog.Logger
	// Env reads environment variables. If it is nil, os.Getenv is used. The SDK reads the variables for sampling, batching and
	// the resource directly from the process environment.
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
