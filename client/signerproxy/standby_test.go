package signerproxy

import (
	"context"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// keepAliveNode speaks HTTP/2 with TLS, and reports the connections of keep-alive requests and of
// other requests.
type keepAliveNode struct {
	*httptest.Server

	keptAlive, asked chan string
}

func startWithKeepAlive(t *testing.T) *keepAliveNode {
	t.Helper()
	n := &keepAliveNode{keptAlive: make(chan string, 100), asked: make(chan string, 100)}
	n.Server = porttest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.ClusterHeader, "own")
		assert.Equal(t, "Bearer token", r.Header.Get("Authorization"))
		if r.URL.RawQuery == wire.SignerGreeting {
			n.keptAlive <- r.RemoteAddr
		} else {
			n.asked <- r.RemoteAddr
		}
	}))
	n.EnableHTTP2 = true
	n.StartTLS()
	t.Cleanup(n.Close)
	return n
}

func TestStandbyNodeIsConnectedInAdvance(t *testing.T) {
	t.Parallel()
	first := startWithKeepAlive(t)
	second := startWithKeepAlive(t)
	third := startWithKeepAlive(t)
	p, err := newPatient(Config{Logger: slog.New(slog.DiscardHandler), Client: client.Config{
		Servers: []string{first.URL, second.URL, third.URL}, TokenFile: tokenFile(t, "token"),
		CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: first.Certificate().Raw}),
	}})
	require.NoError(t, err)
	defer p.transport.CloseIdleConnections()
	ctx, stop := context.WithCancel(t.Context())
	var standby sync.WaitGroup
	defer standby.Wait()
	defer stop()
	standby.Go(func() { p.keepWarm(ctx) })

	<-first.keptAlive
	lost := <-second.keptAlive
	second.CloseClientConnections() // as in a restart
	ready := <-second.keptAlive
	require.NotEqual(t, lost, ready)
	require.Empty(t, first.keptAlive, "its connection holds")
	require.Empty(t, third.keptAlive)

	first.Close()
	require.Equal(t, http.StatusOK, send(p, http.MethodPost, signPath, "{}").Code)
	require.Equal(t, ready, <-second.asked)
	<-third.keptAlive
}
