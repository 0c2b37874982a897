// Package redirecttest checks that a client does not follow a redirect to another server, which
// would leak its credentials.
package redirecttest

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// Elsewhere returns a handler that redirects every request to another server, with status 307,
// which keeps the body. The test fails if that server gets a request, or if the handler gets none.
func Elsewhere(tb testing.TB) http.HandlerFunc {
	tb.Helper()
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		tb.Errorf("the client followed a redirect to another server: %s %s", r.Method, r.URL)
	}))
	var redirected atomic.Bool
	tb.Cleanup(func() {
		other.Close()
		if !redirected.Load() {
			tb.Error("the client sent no request that could be redirected")
		}
	})
	return func(w http.ResponseWriter, r *http.Request) {
		redirected.Store(true)
		w.Header().Set("Connection", "close")
		w.Header().Set("Location", other.URL+r.URL.RequestURI())
		w.WriteHeader(http.StatusTemporaryRedirect)
	}
}

// Gateway returns the URL of a server that answers as [Elsewhere] does.
func Gateway(tb testing.TB) string {
	tb.Helper()
	server := httptest.NewServer(Elsewhere(tb))
	tb.Cleanup(server.Close)
	return server.URL
}

// Kubeconfig returns a kubeconfig with a token, whose server has TLS and answers as [Elsewhere]
// does.
func Kubeconfig(tb testing.TB) []byte {
	tb.Helper()
	server := httptest.NewTLSServer(Elsewhere(tb))
	tb.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: k, user: u}}]
clusters: [{name: k, cluster: {server: %q, certificate-authority-data: %s}}]
users: [{name: u, user: {token: token-of-an-administrator}}]
`, server.URL, base64.StdEncoding.EncodeToString(ca))
}
