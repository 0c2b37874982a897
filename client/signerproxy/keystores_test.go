package signerproxy

import (
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

func TestKeystoresAreReadFromEachClient(t *testing.T) {
	t.Parallel()
	for body, want := range map[string][]string{
		`{"data":[{"validating_pubkey":"0xAB","derivation_path":"","readonly":true}]}`: {"0xab"},
		`{"data":[]}`: nil,
		`<html>`:      nil,
		``:            nil,
	} {
		routes := http.NewServeMux()
		routes.Handle("GET /eth/v1/keystores", status(http.StatusOK, body))
		keys, err := openKeymanager(t, start(t, routes.ServeHTTP).URL, "").listKeystores(t.Context())
		require.True(t, err == nil || lacksRoute(err), body)
		require.Equal(t, want, keys, body)
	}
}

func TestKeystoresAreReportedWithoutRemoteKeys(t *testing.T) {
	t.Parallel()
	l := newSteppedLoader(t, "0xa")
	l.client.keys = []remoteKey{{"0xb", "http://127.0.0.1:9001"}}
	reportAfterCheck := func() wire.PoolPodReport {
		l.keystoresDue = time.Time{}
		l.steps(1)
		return l.nextReport()
	}
	l.steps(1)
	require.Zero(t, reportAfterCheck().Keystores)

	keystores := numberedKeys(keystoresPerReport + 1)
	l.client.keystores = keystores
	first := wire.KeystorePage{Pages: 2, Pubkeys: keystores[:keystoresPerReport]}
	require.Equal(t, first, reportAfterCheck().Keystores)
	require.Equal(t, wire.KeystorePage{Page: 1, Pages: 2, Pubkeys: keystores[keystoresPerReport:]},
		l.nextReport().Keystores)

	l.client.keystoresErr = errClientRefuses
	report := reportAfterCheck()
	require.Equal(t, first, report.Keystores, "the last answer still counts")
	require.Equal(t, wire.PoolPodReportStateClientUp, report.State, "the check must not stop a validator")

	l.client.failCalls(errClientSilent, "") // The client restarts without its keystores.
	l.steps(1)
	l.client.fail = nil
	l.client.keystores = nil
	l.client.keystoresErr = nil
	l.steps(1)
	require.Zero(t, l.nextReport().Keystores)
}

func TestAddressesAreCountedUnlessLoadBalanced(t *testing.T) {
	t.Parallel()
	servers := []string{"http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:1"}
	for loadBalanced, want := range map[bool]int{false: 2, true: 0} {
		p, err := New(Config{
			Client: client.Config{Servers: servers}, Logger: slog.New(slog.DiscardHandler),
			Share: &ShareConfig{Pool: "lido", LoadBalanced: loadBalanced},
		})
		require.NoError(t, err)
		require.Equal(t, want, p.reporter.nextReport().Client.Signers)
	}
}
