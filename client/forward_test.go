package client

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// throughTunnel returns a client that reaches only a follower, and the number of that follower's redirects.
func throughTunnel(t *testing.T, leader string, forwards bool) (*Client, *atomic.Int64) {
	t.Helper()
	var redirects atomic.Int64
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == pathCluster:
			assert.NoError(t, json.NewEncoder(w).Encode(wire.Cluster{Nodes: []wire.Node{{API: leader}, {API: "https://third.invalid"}}}))
		case forwards && r.Header.Get(wire.ForwardHeader) == "true":
			w.WriteHeader(http.StatusNoContent)
		default:
			redirects.Add(1)
			w.Header().Set("Location", leader+r.URL.Path)
			w.WriteHeader(http.StatusTemporaryRedirect)
		}
	}))
	t.Cleanup(follower.Close)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != follower.Listener.Addr().String() {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	c, err := New(Config{Servers: []string{follower.URL}, Dial: dial, RetryFor: time.Nanosecond})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, &redirects
}

func TestAsksToForwardIfRedirectFails(t *testing.T) {
	t.Parallel()
	for name, leader := range map[string]string{"unreachable": "https://leader.invalid", "unsafe": "http://leader.invalid", "loop": ""} {
		c, redirects := throughTunnel(t, leader, true)
		for range 3 {
			_, err := c.do(t.Context(), call{method: http.MethodPut, path: "/v1/snapshot", once: true})
			require.NoError(t, err, name)
		}
		require.EqualValues(t, 1, redirects.Load(), name)
	}
}

func TestErrorNamesRedirectOfServerThatDoesNotForward(t *testing.T) {
	t.Parallel()
	c, _ := throughTunnel(t, "https://leader.invalid", false)
	_, err := c.do(t.Context(), call{method: http.MethodPut, path: "/v1/seed"})
	require.ErrorIs(t, err, ErrLeaderUnreachable)
	require.ErrorContains(t, err, "leader.invalid")
	require.NotErrorIs(t, err, ErrOutcomeUnknown)
}

func TestRestoreIsNotRepeatedAfterErrorOfBalancer(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusGatewayTimeout)
	}))
	defer balancer.Close()
	c, err := New(Config{Servers: []string{balancer.URL}})
	require.NoError(t, err)
	defer c.Close()
	_, err = c.do(t.Context(), call{method: http.MethodPut, path: "/v1/snapshot", once: true})
	require.ErrorIs(t, err, ErrOutcomeUnknown)
	require.EqualValues(t, 1, requests.Load())
}
