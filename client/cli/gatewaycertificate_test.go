package cli

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// tlsGateway ends TLS in front of a cluster's leader, with settings that a test can replace.
type tlsGateway struct {
	url      string
	config   atomic.Pointer[tls.Config]
	requests atomic.Int64
}

func startTLSGateway(t *testing.T, cluster *clienttest.Cluster, config *tls.Config) *tlsGateway {
	t.Helper()
	g := &tlsGateway{}
	g.config.Store(config)
	server := porttest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.requests.Add(1)
		cluster.Serve(1, w, r)
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.TLS = &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return g.config.Load(), nil },
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	g.url = server.URL
	return g
}

func TestPluginKeepsItsCredentialOnGatewayTLSErrors(t *testing.T) {
	t.Parallel()
	now := time.Now()
	past := now.Add(-48 * time.Hour)
	newAuthority := func() *pki.Authority {
		authority, _, err := pki.NewAuthority("gateway", nil, past, 100*time.Hour)
		require.NoError(t, err)
		return authority
	}
	showing := func(authority *pki.Authority, host string, issued time.Time) *tls.Config {
		request := pki.Request{Name: "gateway", Hosts: []string{host}, Server: true, Lifetime: time.Hour}
		pair, err := authority.Issue(request, issued)
		require.NoError(t, err)
		certificate, err := tls.X509KeyPair(pair.Certificate, pair.Key)
		require.NoError(t, err)
		return &tls.Config{Certificates: []tls.Certificate{certificate}}
	}
	trusted := newAuthority()
	good := showing(trusted, "127.0.0.1", now)
	for reason, bad := range map[string]*tls.Config{
		"expired":           showing(trusted, "127.0.0.1", past),
		"not 127.0.0.1":     showing(trusted, "127.0.0.2", now),
		"unknown authority": showing(newAuthority(), "127.0.0.1", now),
		"unrecognized name": {},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			cluster, sh := instantiated(t)
			gateway := startTLSGateway(t, cluster, good)
			sh = sh.export("SERVER="+gateway.url, "CA_FILE="+writeFile(t, string(trusted.PEM())))
			first := execCredential(t, sh.do(t, credentialEU))
			gateway.config.Store(bad)
			before := gateway.requests.Load()

			kept := sh.run(t, strings.Fields(credentialEU+" --cache-for 1ns --verbose")...)
			require.Zero(t, kept.code, kept.err)
			require.Contains(t, kept.err, reason)
			require.Equal(t, first.Status.ClientKeyData, execCredential(t, kept.out).Status.ClientKeyData)
			sh.rejects(t, "credential --project shop --cloud web --ref us", ExitFailure, reason)
			require.Equal(t, before, gateway.requests.Load(), "a request has reached a server that was not verified")
		})
	}
}
