package servertest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// forwarder is a follower with --forward-to-leader. Tests replace port, which stands for the
// leader's Raft port.
type forwarder struct {
	*harness
	leader *harness
	port   func(*http.Request) (*http.Response, error)
	sent   atomic.Int64
}

func newForwarder(t *testing.T) *forwarder {
	t.Helper()
	pods := withPods(map[string]podtoken.Pod{
		"a": {Namespace: "default", Name: "a", UID: "u", ServiceAccount: "validator"},
	})
	f := &forwarder{leader: seeded(t, sharedKey, pods)}
	f.port = inProcess(func(w http.ResponseWriter, r *http.Request) { f.leader.server.ServeForwarded(w, r) }).RoundTrip
	f.harness = newHarness(t, func(c *api.Config) {
		c.HTTP.Members = f
		c.HTTP.ForwardToLeader = true
		c.Access = f.leader.cfg.Access
	})
	f.tokens = f.leader.tokens
	f.node.becomeFollower("node-b", "https://b.example:7400")
	return f
}

func (f *forwarder) RoundTrip(r *http.Request) (*http.Response, error) {
	f.sent.Add(1)
	return f.port(r)
}

// ask requests a key, which a session may not do.
func (f *forwarder) ask(query string, as ...requestOption) *httptest.ResponseRecorder {
	return f.do("", http.MethodPost, "/v1/allocations"+query,
		`{"namespace":"default","pod":"a","podUid":"u","keys":1}`, as...)
}

func TestHeaderOverridesForwardToLeader(t *testing.T) {
	t.Parallel()
	f := newForwarder(t)
	require.Equal(t, 200, f.get("/v2/projects").Code)
	require.Equal(t, 307, f.get("/v2/projects", header(wire.ForwardHeader, "false")).Code)
	f.change(func(c *api.Config) { c.HTTP.ForwardToLeader = false })
	require.Equal(t, 307, f.get("/v2/projects").Code)
	require.Equal(t, 200, f.get("/v2/projects", header(wire.ForwardHeader, "true")).Code)
}

func TestLeaderAuthenticatesForwardedCallers(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"token-file", "certificate", "pod"} {
		f := newForwarder(t)
		as := map[string]requestOption{
			"token-file":  withBearer(f.tokens[access.RoleOperator]),
			"certificate": withRoleCertificate(access.RoleOperator),
			"pod":         withBearer(podToken("a")),
		}
		w := f.ask("", as[method])
		require.Equal(t, 202, w.Code, w.Body)
		require.Equal(t, method, f.leader.lastCaller().GetMethod())
		require.Equal(t, "192.0.2.1", f.leader.lastCaller().GetRemote())
	}
	f := newForwarder(t)
	f.leader.change(withPods(nil))
	require.Equal(t, 401, f.ask("", withBearer(podToken("a"))).Code)
	require.Equal(t, 401, f.ask("", withBearer(f.state("revoked-on-the-leader", access.RoleAdmin, time.Time{}))).Code)
	require.EqualValues(t, 2, f.sent.Load())
	require.Equal(t, 403, f.ask("", f.signIn(withBearer(f.tokens[access.RoleAdmin])),
		header(wire.ForwardHeader, "true")).Code)
}

func TestLeaderTrustsOnlyTheDelegation(t *testing.T) {
	t.Parallel()
	f := newForwarder(t)
	port := f.port
	var alter requestOption
	f.port = func(r *http.Request) (*http.Response, error) {
		require.NotContains(t, fmt.Sprint(r.Header), f.tokens[access.RoleOperator])
		alter(r)
		return port(r)
	}
	operator := withBearer(f.tokens[access.RoleOperator])
	for _, alter = range []requestOption{
		header("Keysteward-Caller", ""), header("Keysteward-Method", http.MethodGet),
		header("Keysteward-Target", "/v2/projects"),
	} {
		require.Equal(t, 307, f.ask("", operator).Code, "a leader that rejects the delegation, as an older one does")
	}
	alter = withBearer(f.tokens[access.RoleAdmin])
	require.Equal(t, 202, f.ask("", operator).Code)
	require.Equal(t, "the-operator", f.leader.lastCaller().GetName())
}

func TestFollowerGivesUpOnlyOnReplacedLeader(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		f := newForwarder(t)
		f.port = inProcess(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }).RoundTrip
		began := time.Now()
		time.AfterFunc(10*time.Minute, func() { f.node.becomeFollower("node-c", "https://c.example:7400") })
		requireProblem(t, f.ask("", withBearer(podToken("a"))), 503, problem.OutcomeUnknown, "")
		require.WithinDuration(t, began.Add(10*time.Minute), time.Now(), 5*time.Second)
		require.EqualValues(t, 1, f.sent.Load())
	})
}

func TestWaitingPodsLeaveRoomToForward(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		f := newForwarder(t)
		f.change(func(c *api.Config) { c.HTTP.MaxConnections = 32 }) // 8 slots
		ctx, cancel := context.WithCancel(t.Context())
		var pods sync.WaitGroup
		defer pods.Wait()
		defer cancel()
		crowd := func() {
			for range 10 {
				//nolint:contextcheck // within passes it
				pods.Go(func() { f.ask("?wait=30s", withBearer(podToken("a")), withContext(ctx)) })
				synctest.Wait()
			}
		}
		crowd()
		require.Equal(t, 4, f.leader.heldRequestCount())
		require.EqualValues(t, 10, f.sent.Load())

		port := f.port
		f.port = inProcess(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }).RoundTrip
		crowd()
		f.port = port
		require.Equal(t, 202, f.ask("", withRoleCertificate(access.RoleOperator)).Code)
		requireProblem(t, f.ask("", withBearer(podToken("a"))), 503, problem.Overloaded, "")
	})
}

func TestFollowerStreamsAndPassesOnBrokenAnswers(t *testing.T) {
	t.Parallel()
	f := newForwarder(t)
	var received int64
	f.port = func(r *http.Request) (*http.Response, error) {
		received, _ = io.Copy(io.Discard, r.Body)
		half := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
		return &http.Response{
			StatusCode: http.StatusOK,
			Header:     http.Header{"X-Request-Id": {"a"}},
			Body:       io.NopCloser(half),
		}, nil
	}
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		f.do(access.RoleAdmin, http.MethodPut, "/v1/snapshot", strings.Repeat("a", 3*bodyLimit))
	})
	require.EqualValues(t, 3*bodyLimit, received)
}

// overNetwork puts Go's transport between the follower and a handler that stands for the leader's
// Raft port.
func (f *forwarder) overNetwork(port http.HandlerFunc) {
	server := httptest.NewServer(port)
	f.Cleanup(server.Close)
	f.port = func(r *http.Request) (*http.Response, error) {
		r.URL.Host = server.Listener.Addr().String()
		return server.Client().Transport.RoundTrip(r)
	}
}

func TestFollowerNeverRepeatsAfterBrokenConnection(t *testing.T) {
	t.Parallel()
	f := newForwarder(t)
	var restores, length atomic.Int64
	f.overNetwork(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Header.Get("Keysteward-Target"), "/restore") {
			restores.Add(1)
			length.Store(r.ContentLength)
			panic(http.ErrAbortHandler)
		}
		f.leader.server.ServeForwarded(w, r)
	})
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
		for _, body := range []string{"", "{}"} {
			// Go repeats requests only on connections that were used before.
			require.Equal(t, 200, f.get("/v2/projects").Code)
			w := f.do(access.RoleAdmin, http.MethodPost, "/v1/backups/name/restore", body, header(name, "1"))
			requireProblem(t, w, 503, problem.OutcomeUnknown, "")
			require.EqualValues(t, 1, restores.Swap(0), "%s, body %q", name, body)
			require.EqualValues(t, len(body), length.Load())
		}
	}
}

func TestFollowerPassesOnHeadersButNoCredentials(t *testing.T) {
	t.Parallel()
	f := newForwarder(t)
	received := make(chan http.Header, 1)
	f.overNetwork(func(w http.ResponseWriter, r *http.Request) {
		received <- r.Header
		f.leader.server.ServeForwarded(w, r)
	})
	w := f.ask("", withBearer(f.tokens[access.RoleOperator]), header("Cookie", "a=b"),
		header("User-Agent", "keysteward/1"),
		header("Not-Invented-Yet", "1"), header("Origin", "https://other.example"),
		header("Keysteward-Target", "/v1/tokens"))
	require.Equal(t, 202, w.Code, w.Body)
	got := <-received
	require.Equal(t, "keysteward/1", got.Get("User-Agent"))
	require.Equal(t, "1", got.Get("Not-Invented-Yet"))
	require.NotContains(t, got, "Authorization")
	require.NotContains(t, got, "Cookie")
}
