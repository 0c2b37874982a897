package kubetest

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Gateway starts a stand-in for a management server such as Rancher in front of the cluster. It
// terminates TLS, so the API server sees no client certificates. It forwards requests that carry
// the gateway's own token with an administrator's rights. Other requests get 401, or are forwarded
// unchanged if passesTokens returns true.
func (c *Cluster) Gateway(t testing.TB, passesTokens func() bool) (address string, kubeconfig []byte) {
	t.Helper()
	unchanged := proxyTo(t, rest.AnonymousClientConfig(c.Admin))
	return c.GatewayWith(t, func(w http.ResponseWriter, r *http.Request) {
		if passesTokens() {
			unchanged.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusUnauthorized)
	})
}

// GatewayWith is like [Cluster.Gateway], but the handler others answers the requests that lack the
// gateway's own token.
func (c *Cluster) GatewayWith(t testing.TB, others http.HandlerFunc) (address string, kubeconfig []byte) {
	t.Helper()
	const gatewayToken = "of-the-gateway"
	asAdmin := proxyTo(t, c.Admin)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Otherwise a quick answer closes the request's body while the proxy still reads it, and
		// the proxy cuts the answer off.
		_ = http.NewResponseController(w).EnableFullDuplex()
		if r.Header.Get("Authorization") != "Bearer "+gatewayToken {
			others(w, r)
			return
		}
		r.Header.Del("Authorization")
		asAdmin.ServeHTTP(w, r)
	}))
	pair, err := tls.LoadX509KeyPair(c.pki.file("server.crt"), c.pki.file("server.key"))
	require.NoError(t, err)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.Config.ErrorLog = asAdmin.ErrorLog
	server.StartTLS()
	t.Cleanup(func() { _ = server.Config.Close() }) // server.Close would wait for watches.
	kubeconfig, err = clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{"c": {Server: server.URL, CertificateAuthorityData: c.Admin.CAData}},
		AuthInfos:      map[string]*api.AuthInfo{"u": {Token: gatewayToken}},
		Contexts:       map[string]*api.Context{"x": {Cluster: "c", AuthInfo: "u"}},
		CurrentContext: "x",
	})
	require.NoError(t, err)
	return server.URL, kubeconfig
}

func proxyTo(t testing.TB, config *rest.Config) *httputil.ReverseProxy {
	t.Helper()
	target, err := url.Parse(config.Host)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	// The API server ends an HTTP/2 connection after a request without a valid login, which would
	// fail the other requests on it.
	config = rest.CopyConfig(config)
	config.NextProtos = []string{"http/1.1"}
	proxy.Transport, err = rest.TransportFor(config)
	require.NoError(t, err)
	return proxy
}
