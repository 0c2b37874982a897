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

// connections limits the open connections. A connection is idle unless a complete request on it
// waits for its answer: during the handshake, headers and body it can be closed for a new one. So
// connections that only occupy a place are replaced by those that send requests.
type connections struct {
	limit  int
	closed *prometheus.CounterVec // by reason

	mu   sync.Mutex
	open int
	idle *list.List // longest idle first
}

// Reasons for closed connections.
const (
	closedIdle = "idle"    // replaced by a new one
	closedFull = "refused" // none was idle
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

// LimitConnections returns a listener with which the server has at most so many connections. Another one replaces
// the connection that has been idle longest.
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

// admit replaces an idle connection if the limit is reached. Without one it closes the new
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
	gone  bool
	busy  int           // complete requests without an answer
	place *list.Element // in all.idle; nil while busy
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.all.mu.Lock()
	c.forget()
	c.all.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite is how net/http ends its answer to a request that it did not read completely. Without it the client gets
// a reset instead of the answer.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

func (c *conn) forget() {
	if c.gone {
		return
	}
	c.gone = true
	c.all.open--
	if c.place != nil {
		c.all.idle.Remove(c.place)
		c.place = nil
	}
}

// work counts complete requests (1) and answers (-1).
func (c *conn) work(change int) {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.busy += change
	switch {
	case c.gone:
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
	if wrapped, ok := nc.(interface{ NetConn() net.Conn }); ok { // TLS
		nc = wrapped.NetConn()
	}
	if counted, ok := nc.(*conn); ok {
		return context.WithValue(ctx, connKey{}, counted)
	}
	return ctx
}

// watch tracks pending requests and sets a read deadline for the body. Handlers that read the body
// remove the deadline. For others, such as denied requests, it limits how long net/http reads the
// rest of the body to reuse the connection.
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

// arrival is a body that reports when it was read completely.
type arrival struct {
	io.ReadCloser
	conn *conn

	mu    sync.Mutex // other goroutines than the handler's can read the body
	whole bool
	over  bool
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
	if !a.whole && !a.over {
		a.whole = true
		a.conn.work(1)
	}
}

func (a *arrival) answered() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.over = true
	if a.whole {
		a.conn.work(-1)
	}
}
