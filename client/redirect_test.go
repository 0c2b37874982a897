package client

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestRedirectToTheLeaderIsFollowed(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.Lead(2)
	c, clock := connect(t, cluster, func(config *Config) { config.Servers = config.Servers[:1] })
	for range 2 {
		_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
		require.NoError(t, err)
	}
	require.Empty(t, clock.pauses())
	var nodes []int
	for _, r := range cluster.Requests() {
		require.Equal(t, "Bearer "+clienttest.Token, r.Authorization)
		if r.Method == http.MethodPost {
			nodes = append(nodes, r.Node)
		}
	}
	require.Equal(t, []int{0, 2, 2}, nodes, "the second call goes to the leader at once")
}

func TestRedirectKeepsQueryAndBody(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 2)
	cluster.Lead(1)
	c, _ := connect(t, cluster)
	a, _, err := c.Allocate(t.Context(), ask("a", 2), defaultHold)
	require.NoError(t, err)
	require.Len(t, a.Keys, 2)
	requests := cluster.Requests()
	require.Equal(t, "wait=20s", requests[len(requests)-1].Query)
}

// beyondLoopback returns a URL that is not one of loopback, but leads to the same server.
func beyondLoopback(url string) string { return strings.Replace(url, "127.0.0.1", "0.0.0.0", 1) }

// Neither an unknown server, nor one that only itself lists as a member, receives credentials.
func TestRedirectSendsNoCredentialsToUnknownServers(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		location func(stranger string) string
		says     string
	}{
		{"another origin", func(s string) string { return s + "/v1/allocations" }, "not a member"},
		{"without a scheme", func(s string) string {
			return strings.TrimPrefix(s, "http:") + "/v1/allocations"
		}, "not a member"},
		{"plain http beyond loopback", func(s string) string {
			return beyondLoopback(s) + "/v1/allocations"
		}, "plain http"},
		{"another scheme", func(s string) string { return strings.Replace(s, "http:", "ftp:", 1) }, "expected https"},
		{"none", func(string) string { return "" }, "no valid Location"},
		{"garbage", func(string) string { return "http://[" }, "no valid Location"},
		{"user name in it", func(s string) string {
			return strings.Replace(s, "http://", "http://member@", 1)
		}, "not a member"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var reached atomic.Int32
			stranger := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				reached.Add(1)
			}))
			t.Cleanup(stranger.Close)
			cluster := clienttest.Start(t, 1)
			cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
				if r.Method != http.MethodPost {
					return false
				}
				w.Header().Set("Location", test.location(stranger.URL))
				w.WriteHeader(http.StatusTemporaryRedirect)
				return true
			}
			c, clock := connect(t, cluster)
			_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
			require.ErrorIs(t, err, ErrRedirect)
			require.NotErrorIs(t, err, ErrOutcomeUnknown)
			require.ErrorContains(t, err, test.says)
			require.Zero(t, reached.Load(), "the stranger was reached")
			require.Empty(t, clock.pauses(), "not repeated")
		})
	}
}

func TestMemberListOfUntrustedServerIsIgnored(t *testing.T) {
	t.Parallel()
	stranger := clienttest.Start(t, 1) // lists itself as a member, but is not asked
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost {
			return false
		}
		w.Header().Set("Location", stranger.URLs()[0])
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}
	c, _ := connect(t, cluster)
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.ErrorIs(t, err, ErrRedirect)
	require.Empty(t, stranger.Requests())

	cluster.Members = append(cluster.URLs(), stranger.URLs()...) // now a configured server lists it
	_, _, err = c.Allocate(t.Context(), ask("a", 1), 0)
	require.NoError(t, err)
	require.NotEmpty(t, stranger.Requests())
}

func TestRedirectFromHTTPSToHTTPIsRefused(t *testing.T) {
	t.Parallel()
	plain := clienttest.Start(t, 1)
	cluster := clienttest.StartTLS(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Location", plain.URLs()[0])
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}
	c, _ := connect(t, cluster, func(config *Config) { config.CAFile = cluster.CAFile() })
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.ErrorIs(t, err, ErrRedirect)
	require.ErrorContains(t, err, "from https to http")
	require.Empty(t, plain.Requests())
}

func TestRedirectLoopsAreRetried(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 2)
	var electing atomic.Bool
	electing.Store(true)
	urls := cluster.URLs()
	cluster.Intercept = func(node int, w http.ResponseWriter, _ *http.Request) bool {
		if !electing.Load() {
			return false
		}
		w.Header().Set("Location", urls[1-node])
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}
	c, clock := connect(t, cluster)
	clock.before = func(n int) { electing.Store(n < 3) }
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.NoError(t, err)
	require.Len(t, clock.pauses(), 3)
	require.Len(t, cluster.Requests(), 3*4+2,
		"two requests per server and round, one that asks to forward, then one that succeeds")
}

// While no server can list the members, the redirect is retried.
func TestUnknownRedirectTargetIsLookedUp(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 2)
	cluster.Lead(1)
	var sealed atomic.Bool
	sealed.Store(true)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == pathCluster && sealed.Load() {
			clienttest.Problem(w, http.StatusServiceUnavailable, "overloaded", "not now")
			return true
		}
		return false
	}
	c, clock := connect(t, cluster, func(config *Config) { config.Servers = config.Servers[:1] })
	clock.before = func(int) { sealed.Store(false) }
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.NoError(t, err)
	require.Len(t, clock.pauses(), 1)
}

// throughTunnel returns a client that reaches only a follower, and the number of that follower's
// redirects.
func throughTunnel(t *testing.T, leader string, forwards bool) (*Client, *atomic.Int64) {
	t.Helper()
	var redirects atomic.Int64
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == pathCluster:
			assert.NoError(t, json.NewEncoder(w).Encode(wire.Cluster{
				Nodes: []wire.Node{{API: leader}, {API: "https://third.invalid"}},
			}))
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

func TestFailedRedirectFallsBackToForwarding(t *testing.T) {
	t.Parallel()
	for name, leader := range map[string]string{
		"unreachable": "https://leader.invalid",
		"unsafe":      "http://leader.invalid",
		"loop":        "",
	} {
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
