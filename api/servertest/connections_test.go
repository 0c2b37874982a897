package servertest

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// dial opens a connection that the test closes.
func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// requireClosed waits until the server has closed the connection.
func requireClosed(t *testing.T, c net.Conn) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(20*time.Second)))
	_, err := io.Copy(io.Discard, c)
	var timeout net.Error
	require.False(t, errors.As(err, &timeout) && timeout.Timeout(), "still open")
}

func withConnections(n int) func(*api.Config) {
	return func(c *api.Config) { c.HTTP.MaxConnections = n }
}

// Ten thousand idle connections need little memory and do not lock others out.
//
//nolint:paralleltest // it measures the memory of the process
func TestTenThousandIdleConnections(t *testing.T) {
	const (
		limit = 500
		flood = 10_000
	)
	h := seeded(t, withConnections(limit))
	files := pkitest.NewAuthority(t, "API CA").Write(t, t.TempDir(), []string{"127.0.0.1"})
	source, err := pki.Open(pki.Config{Port: "api", Files: pki.Files{Cert: files.Cert, Key: files.Key}})
	require.NoError(t, err)
	address, end := startServer(t, h, source.ServerConfig())
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)

	first := dial(t, address)
	var idle []net.Conn
	for range flood {
		idle = append(idle, dial(t, address))
	}
	requireClosed(t, first) // the oldest is closed

	runtime.ReadMemStats(&after)
	grown := int64(after.HeapInuse+after.StackInuse) - int64(before.HeapInuse+before.StackInuse)
	t.Logf("%d connections: memory grew by %d KiB", flood, grown>>10)
	require.Less(t, grown, int64(128<<20))
	require.LessOrEqual(t, h.connections(), limit)

	// Others can still connect.
	roots := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()}
	pem, err := os.ReadFile(files.CA)
	require.NoError(t, err)
	require.True(t, roots.RootCAs.AppendCertsFromPEM(pem))
	transport := &http.Transport{TLSClientConfig: roots, DisableKeepAlives: true}
	client := &http.Client{Transport: transport, Timeout: 20 * time.Second}
	for _, path := range []string{"/livez", "/readyz", "/v1/cluster"} {
		require.Equal(t, http.StatusOK, status(t, client, "https://"+address+path, h.tokens[access.RoleViewer]))
	}
	for _, c := range idle {
		_ = c.Close()
	}
	require.Eventually(t, func() bool { return h.connections() == 0 }, 20*time.Second,
		time.Millisecond, "finished ones are not counted")
	require.NoError(t, end())
}

// Connections with pending requests stay open; if there are only such, a new one is refused.
func TestBusyConnectionsStayOpen(t *testing.T) {
	t.Parallel()
	h := seeded(t, withConnections(3))
	address, end := startServer(t, h, nil)
	transport := &http.Transport{DisableKeepAlives: true}
	client := &http.Client{Transport: transport}
	codes := make(chan int, 3)
	var running sync.WaitGroup
	hold := func(pod string) {
		r := newRequest(t, http.MethodPost, "http://"+address+"/v1/allocations?wait=60s", h.tokens[access.RoleAdmin],
			`{"namespace":"default","pod":"`+pod+`","podUid":"u-1","keys":1}`)
		running.Go(func() {
			w, err := client.Do(r)
			if err != nil {
				codes <- 0
				return
			}
			_ = w.Body.Close()
			codes <- w.StatusCode
		})
	}
	held := func(n int) {
		t.Helper()
		require.Eventually(t, func() bool { return h.heldRequestCount() == n }, 20*time.Second, time.Millisecond)
	}
	hold("a")
	hold("b")
	held(2)
	idle := dial(t, address)
	for range 20 {
		dial(t, address)
	}
	requireClosed(t, idle)
	require.Equal(t, 2, h.heldRequestCount())
	hold("c") // replaces an idle one
	held(3)
	requireClosed(t, dial(t, address))
	require.NotZero(t, h.metric("http_connections_closed_total", "refused"))
	require.NotZero(t, h.metric("http_connections_closed_total", "idle"))
	require.NoError(t, end())
	running.Wait()
	for range 3 {
		require.Equal(t, http.StatusAccepted, <-codes)
	}
	require.Zero(t, h.connections())
}

// An HTTP/2 connection is busy while any of its requests is.
func TestOpenStreamsKeepConnectionOpen(t *testing.T) {
	t.Parallel()
	h := seeded(t, withConnections(1))
	ca := pkitest.NewAuthority(t, "API CA")
	address, end := startServer(t, h, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{ca.Pair(t, []string{"127.0.0.1"})},
	})
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: ca.Pool()},
		ForceAttemptHTTP2: true,
	}
	t.Cleanup(transport.CloseIdleConnections)
	client := &http.Client{Transport: transport}
	proto := make(chan string, 1)
	r := newRequest(t, http.MethodPost,
		"https://"+address+"/v1/allocations?wait=60s", h.tokens[access.RoleAdmin], body(nil))
	go func() {
		defer close(proto)
		if w, err := client.Do(r); err == nil {
			_ = w.Body.Close()
			proto <- w.Proto
		}
	}()
	require.Eventually(t, func() bool { return h.heldRequestCount() == 1 }, 20*time.Second, time.Millisecond)
	require.Equal(t, http.StatusOK, status(t, client, "https://"+address+"/livez", ""),
		"another stream begins and ends")
	requireClosed(t, dial(t, address))
	require.Equal(t, 1, h.heldRequestCount())
	require.NoError(t, end())
	require.Equal(t, "HTTP/2.0", <-proto)
}

// pipes is a listener with connections in memory, for tests with fake time.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipes() *pipes { return &pipes{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// Slow connections are closed, also if they continue to send.
func TestSlowSendersAreDisconnected(t *testing.T) {
	t.Parallel()
	post := "POST /v1/allocations HTTP/1.1\r\nHost: x\r\n" +
		"Content-Type: application/json\r\nContent-Length: 1000\r\nAuthorization: Bearer %s\r\n\r\n"
	for name, c := range map[string]struct {
		head   func(*harness) string
		within time.Duration
		answer string // its first words; empty for none
	}{
		"headers": {func(*harness) string { return "GET /livez HTTP/1.1\r\nX-A: " }, headerTime, ""},
		"body": {
			func(h *harness) string { return fmt.Sprintf(post, h.tokens[access.RoleOperator]) }, bodyTime, "HTTP/1.1 4",
		},
		"body of one who is refused": {
			func(*harness) string { return fmt.Sprintf(post, "wrong") }, bodyTime, "HTTP/1.1 401",
		},
		"body that is not read": {func(h *harness) string {
			return strings.Replace(fmt.Sprintf(post, h.tokens[access.RoleOperator]),
				"POST /v1/allocations", "GET /v1/cluster", 1)
		}, bodyTime, "HTTP/1.1 200"},
		"chunks": {func(h *harness) string {
			return strings.Replace(fmt.Sprintf(post, h.tokens[access.RoleOperator]),
				"Content-Length: 1000", "Transfer-Encoding: chunked", 1) + "3e8\r\n"
		}, bodyTime, "HTTP/1.1 4"},
		"nothing at all": {nil, headerTime, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				h := seeded(t)
				ln := newPipes()
				ctx, cancel := context.WithCancel(t.Context())
				served := make(chan error, 1)
				go func() { served <- h.server.Serve(ctx, ln, nil) }()
				mine, theirs := net.Pipe()
				ln.conns <- theirs
				began := time.Now()
				answer := make(chan string, 1)
				go func() {
					line, _ := bufio.NewReader(mine).ReadString('\n')
					_, _ = io.Copy(io.Discard, mine)
					answer <- line
				}()
				if c.head != nil {
					_, err := io.WriteString(mine, c.head(h))
					require.NoError(t, err)
					for { // until the other side closes
						if _, err := mine.Write([]byte("x")); err != nil {
							break
						}
						time.Sleep(time.Second) //nolint:forbidigo // in a bubble it takes no time
						require.Less(t, time.Since(began), 2*c.within, "still open")
					}
				}
				line := <-answer
				// net/http waits half a second for a client to hear why.
				require.LessOrEqual(t, time.Since(began), c.within+2*time.Second)
				if c.answer != "" {
					require.Contains(t, line, c.answer)
				}
				_ = mine.Close()
				cancel()
				require.NoError(t, <-served)
			})
		})
	}
}
