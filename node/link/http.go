package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// ErrVacant says that no connection to a member at the address could be established. For example,
// nothing listens there, the attempt timed out, or the listener has no member certificate for the
// address.
var ErrVacant = errors.New("no member answers at this address")

// idleConnections is how many connections to a member stay open. Each concurrent request beyond
// that number needs a TLS handshake.
const idleConnections = 32

// Client returns an HTTP client for the peer protocol. idle is how long the client keeps an unused
// connection open. If idle is 0, it does not reuse connections.
func (k *Link) Client(idle time.Duration) *http.Client {
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: k.dialHTTP, IdleConnTimeout: idle, DisableKeepAlives: idle == 0, DisableCompression: true,
			MaxIdleConnsPerHost: idleConnections,
		},
	}
}

// StreamTransport returns a transport for the peer protocol whose connections allow pauses. See
// [AllowPauses].
func (k *Link) StreamTransport() http.RoundTripper {
	return &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := k.dialHTTP(ctx, network, address)
			AllowPauses(conn)
			return conn, err
		},
		IdleConnTimeout:       time.Minute,
		MaxIdleConnsPerHost:   idleConnections,
		ExpectContinueTimeout: helloTimeout,
		DisableCompression:    true,
	}
}

func (k *Link) dialHTTP(ctx context.Context, _, address string) (net.Conn, error) {
	conn, err := k.Dial(ctx, address)
	if err != nil && !errors.Is(err, errDropped) {
		return nil, vacantError{err}
	}
	return conn, err
}

// AllowPauses disables [AckTimeout] on a connection of a link, and does nothing for any other
// connection. It is needed because Linux also applies that timeout when the receiver merely stops
// reading, as a follower does while it forwards a backup to a slow client.
func AllowPauses(conn net.Conn) {
	c, ok := conn.(*linkConn)
	if !ok {
		return
	}
	tcp, ok := c.raw.(*net.TCPConn)
	lift := tcpUserTimeout(0)
	if !ok || lift == nil {
		return
	}
	if socket, err := tcp.SyscallConn(); err == nil {
		_ = lift("tcp", "", socket)
	}
}

type connKey struct{}

// WithConn is the ConnContext of the HTTP server for the peer protocol.
func WithConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// ConnOf returns the connection on which a member's request arrived, or nil.
func ConnOf(ctx context.Context) net.Conn {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	return conn
}

type vacantError struct{ error }

func (v vacantError) Unwrap() []error { return []error{v.error, ErrVacant} }

// Post sends a request to a member and returns at most limit bytes of its answer. Any status but
// 200 is an error.
func Post(ctx context.Context, c *http.Client, address, path string, body []byte, limit int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}
