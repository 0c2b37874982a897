package httpserver

import (
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/node/tracing"
)

// observe calls answer, and records metrics, a trace span and a log line for the request. If answer
// fails, observe also sends the error response, because it needs the resulting status code.
func (c *Call) observe(answer func(*Call) error) {
	start := time.Now()
	span := c.server.beginSpan(c.echo)
	if err := c.recoverPanic(answer); err != nil {
		c.fail(err)
	}
	took := time.Since(start)
	c.server.metrics.observeRequest(c.route, c.echo.Response().Status, took)
	c.logRequest(took)
	c.endSpan(span)
}

// logRequest writes the access log. It logs the route instead of the path and query, because those
// can contain secrets by mistake.
func (c *Call) logRequest(took time.Duration) {
	request := c.Request()
	s := c.server
	r := c.route
	level := s.cfg.RequestLevel
	if r.servedBy == WithoutState {
		level = min(level, slog.LevelDebug) // Probes and scrapers send frequent requests.
	}
	if !s.cfg.Logger.Enabled(request.Context(), level) {
		return
	}
	attributes := []slog.Attr{
		slog.String("request_id", c.id), slog.String("method", r.Method), slog.String("route", r.Path),
		slog.Int("code", c.echo.Response().Status), slog.Duration("took", took), slog.String("caller", c.callerName),
	}
	if id := tracing.TraceID(request.Context()); id != "" {
		attributes = append(attributes, slog.String("trace_id", id))
	}
	s.cfg.Logger.LogAttrs(request.Context(), level, "request", attributes...)
}

// beginSpan starts a span that continues the trace from the traceparent header. It returns nil if
// tracing is off, and for health probes and metrics scrapes.
func (s *Server) beginSpan(e echo.Context) trace.Span {
	request := e.Request()
	if s.cfg.Tracer == nil || !strings.HasPrefix(e.Path(), "/v") {
		return nil
	}
	ctx, span := s.cfg.Tracer.Start(tracing.Accept(request.Context(), request.Header),
		"HTTP", trace.WithSpanKind(trace.SpanKindServer))
	e.SetRequest(request.WithContext(ctx))
	return span
}

// endSpan ends the span, with the name and attributes that the OpenTelemetry conventions for HTTP
// define.
func (c *Call) endSpan(span trace.Span) {
	if span == nil {
		return
	}
	status := c.echo.Response().Status
	r := c.route
	span.SetName(r.Method + " " + r.Path)
	span.SetAttributes(
		attribute.String("http.request.method", r.Method), attribute.String("http.route", r.Path),
		attribute.Int("http.response.status_code", status), attribute.String("keysteward.request_id", c.id),
	)
	if c.callerName != "" {
		span.SetAttributes(attribute.String("keysteward.caller", c.callerName))
	}
	if status >= http.StatusInternalServerError {
		span.SetStatus(codes.Error, http.StatusText(status))
	}
	span.End()
}
