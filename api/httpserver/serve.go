package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/internal/tlsport"
	"github.com/keysteward/keysteward/node/outside"
)

// ErrPlainHTTP is returned if the API would be reachable from other hosts without TLS.
var ErrPlainHTTP = errors.New("plain HTTP is for loopback addresses only")

const (
	headerTimeout = 10 * time.Second
	// BodyTimeout limits the time to read a body.
	BodyTimeout = 30 * time.Second
	// writeTimeout allows for the longest time that a request may wait for a state change, plus one
	// minute for a slow client.
	writeTimeout = MaxWait + time.Minute
	idleTimeout  = 2 * time.Minute
	drainTimeout = 10 * time.Second

	// MaxHeaderBytes limits the headers of a request.
	MaxHeaderBytes = 32 << 10

	// These are the HTTP/2 settings: the concurrent requests per connection, and the timing of
	// pings on silent connections.
	maxStreams  = 100
	pingAfter   = 30 * time.Second
	pingTimeout = 15 * time.Second
)

// Serve answers requests until ctx ends. It then wakes the requests that are waiting for a state
// change, waits up to 10 seconds for open requests, closes the remaining connections and returns
// nil. It always closes the listener.
//
// With a tlsConfig, it accepts TLS 1.3, and TLS 1.2 with [outside.CipherSuites], because many
// gateways support only TLS 1.2 toward their backends. Without a tlsConfig, Serve uses plain HTTP,
// and returns [ErrPlainHTTP] unless the address is a loopback address. If Serve is called for
// several listeners, Config.MaxConnections applies to all of them together.
func (s *Server) Serve(ctx context.Context, ln net.Listener, tlsConfig *tls.Config) error {
	if tlsConfig == nil && !IsLoopback(ln.Addr().String()) {
		_ = ln.Close()
		return fmt.Errorf("listen on %s: %w", ln.Addr(), ErrPlainHTTP)
	}
	server := &http.Server{
		Handler:           s.echo,
		ReadHeaderTimeout: headerTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams,
			SendPingTimeout:      pingAfter,
			PingTimeout:          pingTimeout,
		},
		ErrorLog: slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
	}
	limited := s.connections.limitListener(server, ln)
	served := make(chan error, 1)
	go func() { served <- tlsport.Serve(server, limited, tlsConfig, outside.CipherSuites(), s.cfg.Logger) }()
	select {
	case err := <-served:
		s.Stop()
		return fmt.Errorf("serve the API on %s: %w", ln.Addr(), err)
	case <-ctx.Done():
	}
	s.drain(context.WithoutCancel(ctx), server)
	if err := <-served; err != nil && !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the API on %s: %w", ln.Addr(), err)
	}
	return nil
}

func (s *Server) drain(ctx context.Context, server *http.Server) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	s.Stop()
	if err := server.Shutdown(ctx); err != nil {
		s.cfg.Logger.Warn("shutdown timeout with open requests", "error", err)
		_ = server.Close()
		return
	}
	_ = s.pendingRecords.Wait() // They log their own failures.
}

// IsLoopback reports whether host:port, or a host, is a loopback address.
func IsLoopback(address string) bool { return outside.IsLoopback(address) }
