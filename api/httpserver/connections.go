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

// connections limits the number of open connections. At the limit, an idle connection is closed to make room for a new one.
// A connection is busy only while a completely received request waits for its answer. It counts as idle during the
// handshake, the headers and the body, so clients that merely occupy a connection cannot lock out clients that send
// requests.
type connections struct {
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

func newConnections(limit int) *connections {
	c := &connections{limit: limit, idle: list.New(), closed: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "keysteward_http_connections_closed_total",
		Help: "Connections closed at the limit: idle (replaced by a new one) or refused (none was idle).",
	}, []string{"reason"})}
	c.closed.WithLabelValues(closedIdle)
	c.closed.WithLabelValues(closedFull)
	return c
}

func (c *connections) count() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return float64(c.open)
}

// LimitConnections returns a listener that keeps the server at no more than limit connections. At the limit, a new
// connection replaces the one that has been idle longest.
func LimitConnections(server *http.Server, ln net.Listener, limit int) net.Listener {
	return newConnections(limit).limitOf(server, ln)
}

func (c *connections) limitOf(server *http.Server, inner net.Listener) net.Listener {
	server.Handler = c.watch(server.Handler)
	server.ConnContext = c.remember
	return &boundedListener{Listener: inner, connections: c}
}

type boundedListener struct {
	net.Listener
	connections *connections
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

// admit counts a new connection. At the limit it closes an idle connection first. If none is idle, it closes the new
// connection and returns nil.
func (c *connections) admit(raw net.Conn) *conn {
	c.mu.Lock()
	var victim *conn
	if c.open >= c.limit {
		front := c.idle.Front()
		if front == nil {
			c.mu.Unlock()
			c.closed.WithLabelValues(closedFull).Inc()
			_ = raw.Close()
			return nil
		}
		victim = front.Value.(*conn)
		victim.forget()
	}
	admitted := &conn{Conn: raw, all: c}
	admitted.place = c.idle.PushBack(admitted)
	c.open++
	c.mu.Unlock()
	if victim != nil {
		c.closed.WithLabelValues(closedIdle).Inc()
		_ = victim.Conn.Close()
	}
	return admitted
}

// conn is a counted connection.
type conn struct {
	net.Conn
	all *connections

	// The fields below are guarded by all.mu.
	closed bool
	busy   int           // busy counts the fully received requests that await an answer.
	place  *list.Element // place is the entry in all.idle, or nil while busy.
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.all.mu.Lock()
	c.forget()
	c.all.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite passes a half-close on to the TCP connection. net/http uses it after it has answered a request that it did not
// read completely. Without it, the client would get a reset instead of the answer.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

func (c *conn) forget() {
	if c.closed {
		return
	}
	c.closed = true
	c.all.open--
	if c.place != nil {
		c.all.idle.Remove(c.place)
		c.place = nil
	}
}

// addBusy adjusts the number of requests that await an answer, and updates the list of idle connections. change is 1 when a
// request has been fully received, and -1 when it has been answered.
func (c *conn) addBusy(change int) {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.busy += change
	switch {
	case c.closed:
	case c.busy > 0 && c.place != nil:
		c.all.idle.Remove(c.place)
		c.place = nil
	case c.busy == 0 && c.place == nil:
		c.place = c.all.idle.PushBack(c)
	}
}

// connKey is the context key of the request's conn.
type connKey struct{}

// remember implements http.Server.ConnContext.
func (c *connections) remember(ctx context.Context, nc net.Conn) context.Context {
	if wrapped, ok := nc.(interface{ NetConn() net.Conn }); ok { // Unwrap a TLS connection.
		nc = wrapped.NetConn()
	}
	if counted, ok := nc.(*conn); ok {
		return context.WithValue(ctx, connKey{}, counted)
	}
	return ctx
}

// watch tracks the requests that wait for an answer, and sets a read deadline for the body. A handler that reads the body
// removes the deadline. If the body is not read, as in a denied request, the deadline limits how long net/http drains it to
// reuse the connection.
func (c *connections) watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		counted, _ := r.Context().Value(connKey{}).(*conn)
		if r.ContentLength != 0 {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(BodyTimeout))
		}
		if counted == nil {
			next.ServeHTTP(w, r)
			return
		}
		a := &arrival{ReadCloser: r.Body, conn: counted}
		defer a.answered()
		if r.ContentLength == 0 {
			a.arrived()
		}
		r.Body = a
		next.ServeHTTP(w, r)
	})
}

// arrival wraps a request body, and marks the connection as busy once the body has been read completely.
type arrival struct {
	io.ReadCloser
	conn *conn

	mu       sync.Mutex // mu is needed because goroutines other than the handler's can read the body.
	complete bool
	done     bool
}

// Read implements io.Reader.
func (a *arrival) Read(p []byte) (int, error) {
	n, err := a.ReadCloser.Read(p)
	if err == io.EOF {
		a.arrived()
	}
	return n, err
}

func (a *arrival) arrived() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.complete && !a.done {
		a.complete = true
		a.conn.addBusy(1)
	}
}

func (a *arrival) answered() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.done = true
	if a.complete {
		a.conn.addBusy(-1)
	}
}
