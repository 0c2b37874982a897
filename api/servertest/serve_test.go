package servertest

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/seal"
)

// startServer starts the server on loopback; end stops it and returns the result of Serve.
func startServer(t *testing.T, h *harness, config *tls.Config) (address string, end func() error) {
	t.Helper()
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- h.server.Serve(ctx, ln, config) }()
	end = func() error {
		cancel()
		return <-done
	}
	return ln.Addr().String(), end
}

func newRequest(t *testing.T, method, url, token, body string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	return r
}

// status returns the status of a GET.
func status(t *testing.T, client *http.Client, url, token string) int {
	t.Helper()
	w, err := client.Do(newRequest(t, http.MethodGet, url, token, ""))
	require.NoError(t, err)
	require.NoError(t, w.Body.Close())
	return w.StatusCode
}

func TestShutdownDrainsRequests(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	address, end := startServer(t, h, nil)
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(client.CloseIdleConnections)
	r := newRequest(t, http.MethodPost,
		"http://"+address+"/v1/allocations?wait=60s", h.tokens[access.RoleAdmin], body(nil))
	code := make(chan int, 1)
	go func() {
		defer close(code)
		if w, err := client.Do(r); err == nil {
			code <- w.StatusCode
			_ = w.Body.Close()
		}
	}()
	require.Eventually(t, func() bool { return h.heldRequestCount() == 1 }, 10*time.Second, time.Millisecond)
	require.NoError(t, end())
	require.Equal(t, http.StatusAccepted, <-code, "the held request got its answer")
	_, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
	require.Error(t, err, "the server has stopped")
}

func TestServeTLS(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	model := httptest.NewTLSServer(nil) // lends its certificate
	model.Close()
	address, end := startServer(t, h, &tls.Config{Certificates: model.TLS.Certificates, MinVersion: tls.VersionTLS13})
	transport := model.Client().Transport.(*http.Transport).Clone()
	client := &http.Client{Transport: transport}
	require.Equal(t, http.StatusOK, status(t, client, "https://"+address+"/v1/cluster", h.tokens[access.RoleViewer]))
	transport.CloseIdleConnections()

	connect := func(version, suite uint16) error {
		config := transport.TLSClientConfig.Clone()
		config.MinVersion = version
		config.MaxVersion = version
		config.CipherSuites = []uint16{suite}
		conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	require.ErrorContains(t, connect(tls.VersionTLS11, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA), "protocol version")
	require.Eventually(t, func() bool {
		return strings.Contains(h.log.String(), `TLS handshake failed`)
	}, time.Minute, time.Millisecond)
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		isAEAD := strings.Contains(suite.Name, "_GCM_") || strings.Contains(suite.Name, "_POLY1305")
		// The certificate has an RSA key.
		want := isAEAD && strings.HasPrefix(suite.Name, "TLS_ECDHE_RSA_")
		require.Equal(t, want, connect(tls.VersionTLS12, suite.ID) == nil, suite.Name)
	}
	require.NoError(t, end())
}

func TestPlainHTTPIsForLoopbackOnly(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "0.0.0.0:0")
	require.NoError(t, err)
	require.ErrorIs(t, h.server.Serve(t.Context(), ln, nil), httpserver.ErrPlainHTTP)
	_, err = ln.Accept()
	require.Error(t, err, "the listener is closed")
}

func TestServeReturnsListenerError(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	err := h.server.Serve(t.Context(), brokenListener{}, nil)
	require.ErrorContains(t, err, "out of files")
}

type brokenListener struct{}

func (brokenListener) Accept() (net.Conn, error) { return nil, errors.New("out of files") }
func (brokenListener) Close() error              { return nil }
func (brokenListener) Addr() net.Addr            { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func TestLargeHeadersAreRejected(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	address, end := startServer(t, h, nil)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge,
		status(t, client, "http://"+address+"/livez", strings.Repeat("x", 64<<10)))
	require.NoError(t, end())
}

func TestInvalidConfigurationsAreRejected(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	good := api.Config{
		HTTP:       httpserver.Config{Node: n},
		Validators: validators.Config{Sealer: &fakeSealer{}, Witness: validators.WitnessNone},
		Clouds:     &fakeClouds{},
		Clusters:   apitest.NoClusters{},
		Operation:  operation.Config{Seal: seal.NewSealer(nil)},
	}
	_, err := api.New(good)
	require.NoError(t, err)
	for name, change := range map[string]func(*api.Config){
		"no node":          func(c *api.Config) { c.HTTP.Node = nil },
		"no sealer":        func(c *api.Config) { c.Validators.Sealer = nil },
		"no clouds":        func(c *api.Config) { c.Clouds = nil },
		"no witness":       func(c *api.Config) { c.Validators.Witness = "" },
		"unknown witness":  func(c *api.Config) { c.Validators.Witness = "oracle" },
		"negative rest":    func(c *api.Config) { c.Validators.RestAfterProof = -1 },
		"negative keys":    func(c *api.Config) { c.Validators.MaxKeysPerPod = -1 },
		"too many per pod": func(c *api.Config) { c.Validators.MaxKeysPerPod = 100_001 },
	} {
		cfg := good
		change(&cfg)
		_, err := api.New(cfg)
		require.ErrorIs(t, err, api.ErrConfig, name)
	}
}
