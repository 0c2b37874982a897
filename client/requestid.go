package client

import (
	"context"
	"crypto/rand"
	"net/http"

	"go.opentelemetry.io/otel/propagation"
)

type requestIDKey struct{}

// WithRequestID sets the ID of all requests that use the context. An ID has 1 to 64 letters,
// digits, dots, underscores and dashes. It appears in the servers' logs, audit records and traces.
// By default, each call generates one ID for all its attempts.
func WithRequestID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}

// ensureRequestID adds a new request ID if the context has none.
func ensureRequestID(ctx context.Context) context.Context {
	if requestIDOf(ctx) != "" {
		return ctx
	}
	return WithRequestID(ctx, rand.Text())
}

func requestIDOf(ctx context.Context) string {
	id, _ := ctx.Value(requestIDKey{}).(string)
	return id
}

// setTraceHeaders sets the headers for the request ID and the W3C Trace Context, if there is one.
func setTraceHeaders(ctx context.Context, header http.Header) {
	if id := requestIDOf(ctx); id != "" {
		header.Set("X-Request-Id", id)
	}
	propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(header))
}
