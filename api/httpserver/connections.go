package httpserver

import (
	"container/list"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// DefaultMaxConnections limits the open connections of a server.
const DefaultMaxConnections = 4096

// connectionLimiter limits the number of open connections. At the limit, an idle connection is
// closed to make room for a new one. A connection is busy only while a completely received request
// waits for its answer. It counts as idle during the handshake, the headers and the body, so
// clients that merely occupy a connection cannot lock out clients that send requests.
type connectionLimiter struct {
	limit  int
	closed *prometheus.CounterVec // closed counts closed connections by reason.

	mu   sync.Mutex
	open int
	idle *list.List // idle lists the idle connections, longest idle first.
}

// These are the reasons for closing a connection at the limit.
const (
	closedIdle = "idle"    // An idle connection was replaced by a new one.
	closedFull = "refused" // A new connection was refused because none was idle.
)

func newConnectionLimiter(limit int) *connectionLimiter {
	c := &connectionLimiter{limit: limit, idle: list.New(), closed: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "keysteward_http_connections_closed_total",
		Help: "Connections closed at the limit: idle (replaced by a new one) or refused (none was idle).",
	}, []string{"reason"})}
	c.closed.WithLabelValues(closedIdle)
	c.closed.WithLabelValues(closedFull)
	return c
}

func (c *connectionLimiter) count() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return float64(c.open)
}

// LimitConnections returns a listener that keeps the server at no more than limit connections. At
// the limit, a new connection replaces the one that has been idle longest.
func LimitConnections(server *http.Server, ln net.Listener, limit int) net.Listener {
	return newConnectionLimiter(limit).limitListener(server, ln)
}

func (c *connectionLimiter) limitListener(server *http.Server, inner net.Listener) net.Listener {
	server.Handler = c.trackRequests(server.Handler)
	server.ConnContext = c.connContext
	return &boundedListener{Listener: inner, connections: c}
}

type boundedListener struct {
	net.Listener
	connections *connectionLimiter
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if admitted := l.connections.admit(accepted); admitted != nil {
			return admitted, nil
		}
	}
}

// admit counts a new connection. At the limit it closes an idle connection first. If none is idle,
// it closes the new connection and returns nil.
func (c *connectionLimiter) admit(raw net.Conn) *countedConn {
	c.mu.Lock()
	var evicted *countedConn
	if c.open >= c.limit {
		longestIdle := c.idle.Front()
		if longestIdle == nil {
			c.mu.Unlock()
			c.closed.WithLabelValues(closedFull).Inc()
			_ = raw.Close()
			return nil
		}
		evicted = longestIdle.Value.(*countedConn)
		evicted.unregister()
	}
	admitted := &countedConn{Conn: raw, limiter: c}
	admitted.idleEntry = c.idle.PushBack(admitted)
	c.open++
	c.mu.Unlock()
	if evicted != nil {
		c.closed.WithLabelValues(closedIdle).Inc()
		_ = evicted.Conn.Close()
	}
	return admitted
}

// countedConn is a connection that counts toward the limit of a [connectionLimiter].
type countedConn struct {
	net.Conn
	limiter *connectionLimiter

	// The fields below are guarded by limiter.mu.
	closed    bool
	busy      int           // busy counts the fully received requests that await an answer.
	idleEntry *list.Element // idleEntry is the entry in limiter.idle, or nil while busy.
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.limiter.mu.Lock()
	c.unregister()
	c.limiter.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite passes a half-close on to the TCP connection. net/http uses it after it has answered a
// request that it did not read completely. Without it, the client would get a reset instead of the
// answer.
func (c *countedConn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

func (c *countedConn) unregister() {
	if c.closed {
		return
	}
	c.closed = true
	c.limiter.open--
	if c.idleEntry != nil {
		c.limiter.idle.Remove(c.idleEntry)
		c.idleEntry = nil
	}
}

// addBusy adjusts the number of requests that await an answer, and updates the list of idle
// connections. change is 1 when a request has been fully received, and -1 when it has been
// answered.
func (c *countedConn) addBusy(change int) {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.busy += change
	switch {
	case c.closed:
	case c.busy > 0 && c.idleEntry != nil:
		c.limiter.idle.Remove(c.idleEntry)
		c.idleEntry = nil
	case c.busy == 0 && c.idleEntry == nil:
		c.idleEntry = c.limiter.idle.PushBack(c)
	}
}

// connKey is the context key of the request's [countedConn].
type connKey struct{}

// connContext implements http.Server.ConnContext.
func (c *connectionLimiter) connContext(ctx context.Context, nc net.Conn) context.Context {
	if wrapped, ok := nc.(interface{ NetConn() net.Conn }); ok { // Unwrap a TLS connection.
		nc = wrapped.NetConn()
	}
	if counted, ok := nc.(*countedConn); ok {
		return context.WithValue(ctx, connKey{}, counted)
	}
	return ctx
}

// trackRequests tracks the requests that wait for an answer, and sets a read deadline for the body.
// A handler that reads the body removes the deadline. If the body is not read, as in a denied
// request, the deadline limits how long net/http drains it to reuse the connection.
func (c *connectionLimiter) trackRequests(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		counted, _ := r.Context().Value(connKey{}).(*countedConn)
		if r.ContentLength != 0 {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(BodyTimeout))
		}
		if counted == nil {
			next.ServeHTTP(w, r)
			return
		}
		body := &trackedBody{ReadCloser: r.Body, conn: counted}
		defer body.markAnswered()
		if r.ContentLength == 0 {
			body.markReceived()
		}
		r.Body = body
		next.ServeHTTP(w, r)
	})
}

// trackedBody wraps a request body, and marks the connection as busy once the body has been read
// completely.
type trackedBody struct {
	io.ReadCloser
	conn *countedConn

	// mu is needed because goroutines other than the handler's can read the body.
	mu       sync.Mutex
	received bool
	answered bool
}

// Read implements io.Reader.
func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.markReceived()
	}
	return n, err
}

func (b *trackedBody) markReceived() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.received && !b.answered {
		b.received = true
		b.conn.addBusy(1)
	}
}

func (b *trackedBody) markAnswered() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.answered = true
	if b.received {
		b.conn.addBusy(-1)
	}
}
