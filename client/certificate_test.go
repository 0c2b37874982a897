package client

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/pki"
)

// A renewed certificate is used from the next connection on. TLS below 1.3 is rejected.
func TestClientCertificateIsReloaded(t *testing.T) {
	t.Parallel()
	folder, err := pki.InitFolder(t.TempDir(), nil, time.Hour, time.Now())
	require.NoError(t, err)
	node, err := folder.IssueNode(pki.Node{Name: "n1", Hosts: []string{"127.0.0.1"}}, nil, time.Hour)
	require.NoError(t, err)
	alice, err := folder.IssueCaller(pki.Caller{Name: "alice", Role: "admin"}, time.Hour)
	require.NoError(t, err)
	pair, err := tls.LoadX509KeyPair(filepath.Join(node, "api.crt"), filepath.Join(node, "api.key"))
	require.NoError(t, err)
	ca, err := os.ReadFile(filepath.Join(node, "api-ca.crt"))
	require.NoError(t, err)
	callers := x509.NewCertPool()
	require.True(t, callers.AppendCertsFromPEM(ca))

	seen := make(chan *x509.Certificate, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen <- r.TLS.VerifiedChains[0][0]
		w.Header().Set("Connection", "close")
		_, _ = w.Write([]byte(`{"clusterId":"x","nodes":[]}`))
	}))
	server.TLS = &tls.Config{
		Certificates: []tls.Certificate{pair},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    callers,
		MinVersion:   tls.VersionTLS12,
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	config := Config{
		Servers:  []string{server.URL},
		CAFile:   filepath.Join(node, "api-ca.crt"),
		CertFile: alice + ".crt",
		KeyFile:  alice + ".key",
	}
	c, err := New(config)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	ask := func() *x509.Certificate {
		_, err := c.Cluster(t.Context())
		require.NoError(t, err)
		return <-seen
	}
	first := ask()
	require.Equal(t, "alice", first.Subject.CommonName)
	_, err = folder.IssueCaller(pki.Caller{Name: "alice", Role: "admin"}, time.Hour)
	require.NoError(t, err)
	// A handshake uses the previous certificate if reading the files takes long.
	for began := time.Now(); first.Equal(ask()); {
		require.Less(t, time.Since(began), time.Minute, "the client keeps the old certificate")
	}

	askWithTLS12 := func(suite uint16) error {
		old := httptest.NewUnstartedServer(server.Config.Handler)
		old.TLS = server.TLS.Clone()
		old.TLS.MaxVersion = tls.VersionTLS12
		old.TLS.CipherSuites = []uint16{suite}
		old.StartTLS()
		t.Cleanup(old.Close)
		config.Servers = []string{old.URL}
		c, err = New(config)
		require.NoError(t, err)
		_, err = c.Cluster(t.Context())
		return err
	}
	require.NoError(t, askWithTLS12(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256))
	require.Equal(t, "alice", (<-seen).Subject.CommonName)
	require.ErrorContains(t, askWithTLS12(tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA), "handshake failure")

	for name, spoil := range map[string]func(*Config){
		"no key":   func(c *Config) { c.KeyFile = "" },
		"no file":  func(c *Config) { c.CertFile = "/nonexistent" },
		"other":    func(c *Config) { c.KeyFile = filepath.Join(node, "api.key") },
		"no https": func(c *Config) { c.Servers = append(c.Servers, "http://127.0.0.1:1") },
	} {
		bad := config
		spoil(&bad)
		_, err := New(bad)
		require.Error(t, err, name)
	}
}

// A sidecar keeps one connection for days, and the server rejects the certificate of that
// connection once it expires.
func TestOpenClientFollowsItsCertificateAndCAFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var pair atomic.Pointer[tls.Certificate]
	replaceAll := func(caller string) Config {
		folder, err := pki.InitFolder(t.TempDir(), nil, time.Hour, time.Now())
		require.NoError(t, err)
		node, err := folder.IssueNode(pki.Node{Name: "n1", Hosts: []string{"127.0.0.1"}}, nil, time.Hour)
		require.NoError(t, err)
		issued, err := folder.IssueCaller(pki.Caller{Name: caller, Role: "admin"}, time.Hour)
		require.NoError(t, err)
		next, err := tls.LoadX509KeyPair(filepath.Join(node, "api.crt"), filepath.Join(node, "api.key"))
		require.NoError(t, err)
		pair.Store(&next)
		c := Config{
			CAFile:   filepath.Join(dir, "ca"),
			CertFile: filepath.Join(dir, "crt"),
			KeyFile:  filepath.Join(dir, "key"),
		}
		for from, to := range map[string]string{
			filepath.Join(node, "api-ca.crt"): c.CAFile, issued + ".crt": c.CertFile, issued + ".key": c.KeyFile,
		} {
			require.NoError(t, os.Rename(from, to))
		}
		return c
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.TLS.PeerCertificates[0].Subject.CommonName)
	}))
	server.TLS = &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return &tls.Config{
				MinVersion:   tls.VersionTLS13,
				Certificates: []tls.Certificate{*pair.Load()},
				ClientAuth:   tls.RequireAnyClientCert,
			}, nil
		},
	}
	config := replaceAll("alice")
	server.StartTLS()
	t.Cleanup(server.Close)
	config.Servers = []string{server.URL}
	_, transport, err := config.Open()
	require.NoError(t, err)
	t.Cleanup(transport.CloseIdleConnections)
	callerIs := func(name string) bool {
		answer, err := transport.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil))
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		return string(body) == name
	}
	require.True(t, callerIs("alice"))
	replaceAll("bob")
	require.Eventually(t, func() bool { return callerIs("bob") }, 20*time.Second, 20*time.Millisecond)
}

func TestHandshakeUsesTheLastCertificateWhileItsFileBlocks(t *testing.T) {
	t.Parallel()
	folder, err := pki.InitFolder(t.TempDir(), nil, time.Hour, time.Now())
	require.NoError(t, err)
	alice, err := folder.IssueCaller(pki.Caller{Name: "alice", Role: "admin"}, time.Hour)
	require.NoError(t, err)
	file := alice + ".crt"
	_, transport, err := Config{
		Servers:  []string{"https://127.0.0.1:1"},
		CertFile: file,
		KeyFile:  alice + ".key",
	}.Connect()
	require.NoError(t, err)
	// Opening a named pipe blocks until it has a writer.
	require.NoError(t, os.Remove(file))
	require.NoError(t, syscall.Mkfifo(file, 0o600))
	require.Eventually(t, func() bool {
		pair, err := transport.TLSClientConfig.GetClientCertificate(nil)
		return err == nil && len(pair.Certificate) > 0
	}, time.Minute, time.Millisecond)
	require.NoError(t, os.WriteFile(file, nil, 0o600))
}
