package tracing

import (
	"context"
	"sync"

	"go.opentelemetry.io/otel/trace"
)

// Origin identifies the request that caused some work.
type Origin struct {
	RequestID string
	// Span identifies the request's span. It is invalid if the request was not traced.
	Span trace.SpanContext
}

// Context returns a context whose spans continue the request's trace.
func (o Origin) Context(ctx context.Context) context.Context {
	if !o.Span.IsValid() {
		return ctx
	}
	return trace.ContextWithRemoteSpanContext(ctx, o.Span)
}

// Origins maps objects ([Pod] or [Cloud]) to the last request that caused work for them. The map
// exists only in the memory of the leader that proposed the command, so the next leader does not
// know these origins. When the map is full, the oldest object is dropped. It is safe for concurrent
// use, and a nil *Origins is empty.
type Origins struct {
	mu    sync.Mutex
	known map[string]Origin
	// order is a ring buffer of the objects in known. When it is full, next is the index of the
	// oldest object.
	order []string
	next  int
}

// maxOrigins bounds the memory of the map. Each entry takes a few hundred bytes.
const maxOrigins = 8192

// NewOrigins returns an empty map.
func NewOrigins() *Origins { return &Origins{known: make(map[string]Origin)} }

// Note stores the request that last caused work for an object.
func (o *Origins) Note(object string, by Origin) {
	if o == nil || object == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, again := o.known[object]; !again {
		if len(o.order) < maxOrigins {
			o.order = append(o.order, object)
		} else {
			delete(o.known, o.order[o.next])
			o.order[o.next] = object
			o.next = (o.next + 1) % maxOrigins
		}
	}
	o.known[object] = by
}

// Of returns the last request that caused work for an object, or the zero value if none is known.
func (o *Origins) Of(object string) Origin {
	if o == nil {
		return Origin{}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.known[object]
}

// Pod returns the key of a pod in [Origins]. name has the form NAMESPACE/NAME.
func Pod(name string) string { return "pod/" + name }

// Cloud returns the key of a logical cloud in [Origins].
func Cloud(project, name string) string { return "cloud/" + project + "/" + name }
