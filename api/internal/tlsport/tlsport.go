// Package tlsport serves HTTP over TLS on the API's and the signer's port.
package tlsport

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/node/outside"
)

// Up to logBurst refused handshakes are logged in a burst, and after that one per logInterval.
const (
	logBurst    = 6
	logInterval = 10 * time.Second
)

// Serve runs the server with TLS 1.2 or later, or without TLS if config is nil. suites limits the
// cipher suites of TLS 1.2; nil means Go's defaults. Serve sets the server's ConnState.
func Serve(server *http.Server, ln net.Listener, config *tls.Config, suites []uint16, log *slog.Logger) error {
	if config == nil {
		return server.Serve(ln)
	}
	server.TLSConfig = withTLS12(config, suites)
	server.ConnState = logRefusals(log.With("listener", ln.Addr().String()))
	return server.ServeTLS(ln, "", "")
}

// withTLS12 returns a copy of the configuration that also accepts TLS 1.2. It does the same for the
// configurations that GetConfigForClient returns.
func withTLS12(config *tls.Config, suites []uint16) *tls.Config {
	config = config.Clone()
	config.MinVersion = tls.VersionTLS12
	config.CipherSuites = suites
	if choose := config.GetConfigForClient; choose != nil {
		config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := choose(hello)
			if chosen == nil || err != nil {
				return nil, err
			}
			return withTLS12(chosen, suites), nil
		}
	}
	return config
}

// logRefusals returns a ConnState hook that logs failed handshakes. The server's ErrorLog has the
// same errors, but only as text.
func logRefusals(log *slog.Logger) func(net.Conn, http.ConnState) {
	limit := rate.NewLimiter(rate.Every(logInterval), logBurst)
	return func(conn net.Conn, state http.ConnState) {
		secured, isTLS := conn.(*tls.Conn)
		if !isTLS || state != http.StateClosed {
			return
		}
		err := secured.Handshake() //nolint:noctx // It only returns the result of the past handshake.
		if err == nil || isAbandoned(err) || !limit.Allow() {
			return
		}
		reason := outside.Secrets{}.Quote(err.Error()) // The client chooses parts of the text.
		log.Warn("TLS handshake failed", "from", conn.RemoteAddr().String(), "reason", reason)
	}
}

// isAbandoned reports whether a connection only closed or timed out, as a TCP probe does.
func isAbandoned(err error) bool {
	ends := []error{
		io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, os.ErrDeadlineExceeded, syscall.ECONNRESET, syscall.EPIPE,
	}
	return slices.ContainsFunc(ends, func(end error) bool { return errors.Is(err, end) })
}
