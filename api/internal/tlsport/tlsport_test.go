package tlsport

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// The configuration of package pki accepts only TLS 1.3, and is chosen again for every client.
func TestTLS12IsAcceptedWithReloadedCertificates(t *testing.T) {
	t.Parallel()
	current := &tls.Config{MinVersion: tls.VersionTLS13}
	given := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current, nil },
	}
	chosen, err := withTLS12(given, outside.CipherSuites()).GetConfigForClient(nil)
	require.NoError(t, err)
	require.Equal(t, uint16(tls.VersionTLS12), chosen.MinVersion)
	require.Equal(t, outside.CipherSuites(), chosen.CipherSuites)
	require.Equal(t, uint16(tls.VersionTLS13), current.MinVersion, "the original is unchanged")
}

func TestRefusedHandshakeLogIsRateLimited(t *testing.T) {
	t.Parallel()
	var log logtest.Log
	hook := logRefusals(slog.New(slog.NewTextHandler(&log, nil)))
	closed := make(chan struct{}, 1)
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	server.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		hook(conn, state)
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	// connect sends nothing if config is nil.
	connect := func(config *tls.Config) {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
		require.NoError(t, err)
		if config != nil {
			_ = tls.Client(conn, config).HandshakeContext(t.Context())
		}
		require.NoError(t, conn.Close())
		<-closed
	}
	config := server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.ServerName = "127.0.0.1"
	connect(config)
	for range 2 * logBurst {
		connect(nil)
	}
	require.Empty(t, log.String())

	config.NextProtos = []string{strings.Repeat("x", 250), strings.Repeat("y", 250), strings.Repeat("z", 250)}
	began := time.Now()
	for range 5 * logBurst {
		connect(config)
	}
	lines := strings.Count(log.String(), "TLS handshake failed")
	require.GreaterOrEqual(t, lines, logBurst)
	require.LessOrEqual(t, lines, logBurst+1+int(time.Since(began)/logInterval))
	require.Contains(t, log.String(), "unsupported application protocols")
	require.NotContains(t, log.String(), "zzz", "the client's text is shortened")
}
