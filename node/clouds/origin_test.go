package clouds

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/tracing"
)

// linesWith returns the lines of a log that contain a text.
func linesWith(log *logtest.Log, text string) []string {
	return slices.DeleteFunc(strings.Split(log.String(), "\n"), func(line string) bool {
		return !strings.Contains(line, text)
	})
}

// Logs and traces of work in Kubernetes have the ID of the API request that caused it. A cloud
// whose request another leader received is applied, too.
func testTraced(t *testing.T, s *scene) {
	t.Helper()
	spans := tracetest.NewSpanRecorder()
	lines := &logtest.Log{}
	origins := tracing.NewOrigins()
	s.cloud("c", []int{0})
	s.cloud("other", []int{0})
	s.instantiate("c", "other")
	of := trace.NewSpanContext(trace.SpanContextConfig{
		TraceID:    trace.TraceID{7},
		SpanID:     trace.SpanID{8},
		TraceFlags: trace.FlagsSampled,
	})
	origins.Note(tracing.Cloud(project, "c"), tracing.Origin{RequestID: "r1", Span: of})
	_, stop := s.lead(func(c *Config) {
		c.Tracer = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("test")
		c.Logger = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug}))
		c.Origins = origins
	})
	s.awaitUp("c", "other")
	for _, message := range []string{
		"CSR approved", "logical cloud certificate stored", "logical cloud objects applied",
	} {
		// A line is written just after the state shows the result
		require.Eventually(t, func() bool { return len(linesWith(lines, message)) == 2 }, patience,
			pollInterval, message)
		for _, line := range linesWith(lines, message) {
			require.Equal(t, strings.Contains(line, "/c/"), strings.Contains(line, "request_id=r1"), line)
		}
	}
	stop()
	seen := map[string]bool{}
	for _, span := range spans.Ended() {
		seen[span.Name()] = true
		require.Equal(t, of.TraceID(), span.SpanContext().TraceID(), span.Name())
		require.Equal(t, of.SpanID(), span.Parent().SpanID(), span.Name())
	}
	for _, name := range []string{
		"certificate request created", "certificate request approved", "certificate stored", "objects applied",
	} {
		require.True(t, seen[name], "%s: %v", name, seen)
	}
}
