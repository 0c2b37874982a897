package tracing

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// exporter counts the spans that the OTLP exporter delivered or dropped. It logs when exports begin
// to fail and when they recover.
type exporter struct {
	sdktrace.SpanExporter
	log     *slog.Logger
	spans   *prometheus.CounterVec
	secrets outside.Secrets
	// failing needs no lock, because the SDK never calls ExportSpans concurrently.
	failing bool
}

func newExporter(ctx context.Context, s *settings, log *slog.Logger) (*exporter, error) {
	load := func(files *reload.Files) (_ reload.Transport, err error) {
		tlsConfig := &tls.Config{MinVersion: tls.VersionTLS13}
		files.Add(s.caFile)
		if s.caFile != "" {
			tlsConfig.RootCAs, err = textfile.ReadAuthorities(s.caFile)
		}
		return &http.Transport{
			Proxy:           http.ProxyFromEnvironment,
			TLSClientConfig: tlsConfig,
			IdleConnTimeout: time.Minute,
		}, err
	}
	transport, err := reload.NewTransport("OTEL_EXPORTER_OTLP_CERTIFICATE", log, load)
	if err != nil {
		return nil, fmt.Errorf("%w: OTEL_EXPORTER_OTLP_CERTIFICATE: %w", ErrConfig, err)
	}
	// Do not follow redirects. They would send the headers, which can contain an API key, to
	// another server.
	client := &http.Client{
		Transport: outside.Transport(transport), Timeout: s.timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	otlp, err := otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(client), otlptracehttp.WithEndpointURL(s.url),
		otlptracehttp.WithHeaders(s.headers), otlptracehttp.WithRetry(otlptracehttp.RetryConfig{
			Enabled:         true,
			InitialInterval: 500 * time.Millisecond,
			MaxInterval:     10 * time.Second,
			MaxElapsedTime:  30 * time.Second,
		}))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return &exporter{
		SpanExporter: otlp, log: log, secrets: slices.Collect(maps.Values(s.headers)),
		spans: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "keysteward_trace_spans_total", Help: "Trace spans, by export result: sent, lost.",
		}, []string{"result"}),
	}, nil
}

// ExportSpans implements sdktrace.SpanExporter.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	result := "sent"
	if err != nil {
		result = "lost"
	}
	e.spans.WithLabelValues(result).Add(float64(len(spans)))
	if failing := err != nil; failing != e.failing {
		e.failing = failing
		if failing {
			e.log.Warn("trace export failed", "reason", e.secrets.Hide(err))
		} else {
			e.log.Info("trace export recovered")
		}
	}
	return nil // A failure was already logged above.
}
