package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func ask(pod string, keys int64) wire.AllocationRequest {
	return wire.AllocationRequest{Namespace: "default", Pod: pod, PodUID: "uid-" + pod, Keys: keys}
}

// failing answers the first n requests to a path with a problem.
func failing(n int32, status int, problemType, retryAfter string) func(int, http.ResponseWriter, *http.Request) bool {
	var count atomic.Int32
	return func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		if count.Add(1) > n {
			return false
		}
		if retryAfter != "" {
			w.Header().Set("Retry-After", retryAfter)
		}
		clienttest.Problem(w, status, problemType, "in words")
		return true
	}
}

func TestRetriesTemporaryErrors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name        string
		status      int
		problemType string
	}{
		{"no leader", 503, "no-leader"},
		{"outcome unknown", 503, TypeOutcomeUnknown},
		{"overloaded", 429, "overloaded"},
		{"proxy without a server", 502, "about:blank"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			cluster.Intercept = failing(3, test.status, test.problemType, "")
			c, clock := connect(t, cluster)
			a, pending, err := c.Allocate(t.Context(), ask("a", 2), 0)
			require.NoError(t, err)
			require.Nil(t, pending)
			require.Len(t, a.Keys, 2)
			pauses := clock.pauses()
			require.Len(t, pauses, 3)
			for i, pause := range pauses { // 100 ms, doubled, between half of it and all of it
				whole := 100 * time.Millisecond << i
				require.GreaterOrEqual(t, pause, whole/2)
				require.LessOrEqual(t, pause, whole)
			}
		})
	}
}

func TestRetryAfterIsHonored(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]time.Duration{"7": 7 * time.Second, "86400": maxRetryAfter} {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = failing(1, 503, "no-leader", header)
		c, clock := connect(t, cluster, func(config *Config) { config.RetryFor = time.Hour })
		_, err := c.Seed(t.Context())
		require.NoError(t, err)
		require.Equal(t, []time.Duration{want}, clock.pauses())
	}
}

func TestFinalErrorsAreNotRetried(t *testing.T) {
	t.Parallel()
	for status, servers := range map[int]int{400: 1, 401: 2, 403: 2, 404: 2, 409: 1, 413: 1, 422: 1, 500: 1} {
		cluster := clienttest.Start(t, 2)
		cluster.Intercept = failing(2, status, "some-type", "")
		c, clock := connect(t, cluster)
		_, err := c.Seed(t.Context())
		p, ok := errors.AsType[*Problem](err)
		require.True(t, ok, "%d: %v", status, err)
		require.Equal(t, Problem{
			Type:      "some-type",
			Title:     http.StatusText(status),
			Status:    status,
			Detail:    "in words",
			RequestID: "request-1",
		},
			*p)
		require.Empty(t, clock.pauses())
		require.Len(t, cluster.Requests(), servers, status)
	}
}

func TestRetriesEnd(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name        string
		problemType string
		post        bool
		unknown     bool
	}{
		{"reading", TypeOutcomeUnknown, false, false},
		{"writing, surely not done", "no-leader", true, false},
		{"writing, perhaps done", TypeOutcomeUnknown, true, true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			cluster.Intercept = failing(1<<30, 503, test.problemType, "")
			c, clock := connect(t, cluster)
			var err error
			if test.post {
				_, _, err = c.Allocate(t.Context(), ask("a", 1), 0)
			} else {
				_, err = c.Seed(t.Context())
			}
			require.ErrorIs(t, err, ErrUnavailable)
			require.Equal(t, test.unknown, errors.Is(err, ErrOutcomeUnknown))
			var whole time.Duration
			for _, pause := range clock.pauses() {
				whole += pause
			}
			require.LessOrEqual(t, whole, 30*time.Second)
			require.Greater(t, whole, 20*time.Second)
		})
	}
}

func TestOtherServersAreTriedInTurn(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.Kill(0)
	cluster.Lead(2)
	c, clock := connect(t, cluster)
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.NoError(t, err)
	require.Empty(t, clock.pauses(), "a living server was asked at once")
}

func TestLearnedMembersAreTriedToo(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	c, _ := connect(t, cluster, func(config *Config) { config.Servers = config.Servers[:1] })
	_, err := c.Cluster(t.Context())
	require.NoError(t, err)
	cluster.Kill(0)
	cluster.Lead(1)
	_, _, err = c.Allocate(t.Context(), ask("a", 1), 0)
	require.NoError(t, err)
}

func TestNoServerRunning(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Kill(0)
	c, _ := connect(t, cluster)
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.ErrorIs(t, err, ErrUnavailable)
	require.NotErrorIs(t, err, ErrOutcomeUnknown, "a connection that was never made changes nothing")
	_, err = c.Ready(t.Context())
	require.ErrorIs(t, err, ErrUnavailable)
}

// cut closes the connection of the first n requests of a method after they were processed.
func cut(cluster *clienttest.Cluster, method string, n int32) {
	var count atomic.Int32
	var again atomic.Bool
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.Method != method || again.Load() || count.Add(1) > n {
			return false
		}
		again.Store(true)
		inner, _ := http.NewRequestWithContext(r.Context(), r.Method, cluster.URLs()[0]+r.URL.RequestURI(), r.Body)
		inner.Header = r.Header.Clone()
		response, err := http.DefaultClient.Do(inner)
		if err == nil {
			_ = response.Body.Close()
		}
		http.DefaultClient.CloseIdleConnections()
		again.Store(false)
		panic(http.ErrAbortHandler)
	}
}

func TestLostAnswersAreRetriedSafely(t *testing.T) {
	t.Parallel()
	t.Run("an allocation is requested again", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		cut(cluster, http.MethodPost, 1)
		c, _ := connect(t, cluster)
		a, _, err := c.Allocate(t.Context(), ask("a", 2), 0)
		require.NoError(t, err)
		require.Equal(t, int64(1), a.Fence, "the first request was joined")
	})
	t.Run("a release that was done is done", func(t *testing.T) {
		t.Parallel()
		for _, quarantines := range []bool{false, true} {
			cluster := clienttest.Start(t, 1)
			cluster.RestOnRelease = quarantines
			c, _ := connect(t, cluster)
			a, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
			require.NoError(t, err)
			cut(cluster, http.MethodDelete, 1)
			require.NoError(t, c.Release(t.Context(), ReleaseOptions{
				Namespace: "default", Pod: "a", PodUID: a.PodUID, Fence: a.Fence,
			}))
		}
	})
	t.Run("a rejection without an earlier attempt is final", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		c, _ := connect(t, cluster)
		require.True(t,
			IsType(c.Release(t.Context(), ReleaseOptions{Namespace: "default", Pod: "a", Fence: 1}), TypeNotFound))
		a, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
		require.NoError(t, err)
		require.True(t, IsType(c.Release(t.Context(), ReleaseOptions{
			Namespace: "default",
			Pod:       "a",
			Fence:     a.Fence + 1,
		}), TypeStaleFence))
	})
	t.Run("never an answer", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		cut(cluster, http.MethodPost, 1<<30)
		c, _ := connect(t, cluster)
		_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
		require.ErrorIs(t, err, ErrOutcomeUnknown)
		require.ErrorIs(t, err, ErrUnavailable)
	})
}

func TestContextEndsRetries(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = failing(1<<30, 503, "no-leader", "")
	c, clock := connect(t, cluster, func(config *Config) { config.RetryFor = -1 })
	ctx, cancel := context.WithCancel(t.Context())
	clock.before = func(n int) {
		if n == 4 {
			cancel()
		}
	}
	_, err := c.Seed(ctx)
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, ErrUnavailable)
	require.Len(t, clock.pauses(), 4)
}

func TestSlowServerIsSkipped(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		released := make(chan struct{})
		cluster.Intercept = func(node int, _ http.ResponseWriter, r *http.Request) bool {
			if node == 0 {
				select {
				case <-released:
				case <-r.Context().Done():
				}
			}
			return node == 0
		}
		c, _ := connect(t, cluster, func(config *Config) { config.RequestTimeout = 200 * time.Millisecond })
		_, err := c.Cluster(t.Context())
		close(released)
		require.NoError(t, err, "the other server answers")
	})
}

func TestAnswersAreBounded(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		for range 20 {
			if _, err := w.Write([]byte(strings.Repeat(" ", 1<<20))); err != nil {
				break
			}
		}
		return true
	}
	c, clock := connect(t, cluster)
	_, err := c.Seed(t.Context())
	require.ErrorIs(t, err, ErrAnswer)
	require.Empty(t, clock.pauses())
}

func TestErrorsWithoutProblemDocument(t *testing.T) {
	t.Parallel()
	for _, body := range []string{"", "<html>", `{"type":7}`, `{"error":"x"}`, `null`} {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusNotFound)
			_, _ = w.Write([]byte(body))
			return true
		}
		c, _ := connect(t, cluster)
		_, err := c.Seed(t.Context())
		p, ok := errors.AsType[*Problem](err)
		require.True(t, ok, body)
		require.Equal(t, "about:blank", p.Type)
		require.Equal(t, http.StatusNotFound, p.Status)
	}
}

func TestDialErrors(t *testing.T) {
	t.Parallel()
	refused := os.NewSyscallError("connect", syscall.ECONNREFUSED)
	for want, op := range map[string]*net.OpError{
		"https://node-1:8443: 192.0.2.1:8443: connection refused": {
			Op: "dial", Net: "tcp", Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 8443}, Err: refused,
		},
		"https://node-1:8443: lookup node-1: no such host": {
			Op: "dial", Net: "tcp", Err: &net.DNSError{Name: "node-1", Err: "no such host"},
		},
	} {
		err := withServer(&url.URL{Scheme: "https", Host: "node-1:8443"}, op)
		require.EqualError(t, err, want)
		require.ErrorIs(t, err, op.Err)
		require.True(t, neverSent(err))
	}
}

// expiring is a context whose timeout ends when the test closes the channel.
type expiring struct {
	context.Context //nolint:containedctx // It is a context.

	done chan struct{}
}

func newExpiring() expiring { return expiring{context.Background(), make(chan struct{})} }

func (e expiring) Done() <-chan struct{} { return e.done }

func (e expiring) Err() error {
	select {
	case <-e.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

func TestTimeoutWhileConnectingKeepsTheEarlierReason(t *testing.T) {
	t.Parallel()
	for name, q := range map[string]call{
		"read":     {method: http.MethodGet},
		"write":    {method: http.MethodPost},
		"download": {method: http.MethodGet, stream: &stream{}},
		"restore":  {method: http.MethodPut, stream: &stream{}, once: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			c, _ := connect(t, cluster)
			ctx := newExpiring()
			var dials atomic.Int32
			dial := func(context.Context, string, string) (net.Conn, error) {
				if dials.Add(1) == 2 {
					close(ctx.done)
					<-t.Context().Done()
				}
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			c.transport = &http.Transport{DialContext: dial}
			_, err := c.do(ctx, q)
			require.EqualError(t, err,
				"no server could answer in time: "+cluster.URLs()[0]+": connection refused: context deadline exceeded")
			require.ErrorIs(t, err, ErrUnavailable)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		})
	}
}

func TestTimeoutAfterConnectingKeepsOnlyARecentAnswer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		q       call
		waited  time.Duration
		kept    bool
		unknown bool
	}{
		"read":          {q: call{method: http.MethodGet}, kept: true},
		"write":         {q: call{method: http.MethodPost}, kept: true, unknown: true},
		"restore":       {q: call{method: http.MethodPut, once: true}, unknown: true},
		"silent server": {q: call{method: http.MethodGet}, waited: silentAfter},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			c, clock := connect(t, cluster)
			ctx := newExpiring()
			first := failing(1, http.StatusServiceUnavailable, TypeNoLeader, "")
			cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
				if !first(node, w, r) {
					_ = clock.Sleep(r.Context(), test.waited)
					close(ctx.done)
					<-r.Context().Done()
				}
				return true
			}
			_, err := c.do(ctx, test.q)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Equal(t, test.kept, IsType(err, TypeNoLeader), "%v", err)
			require.Equal(t, test.unknown, errors.Is(err, ErrOutcomeUnknown), "%v", err)
		})
	}
}

// slowServer takes a second for each byte of an answer, or refuses connections.
type slowServer struct {
	answer string
	down   bool
}

func (*slowServer) CloseIdleConnections() {}

func (s *slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.down {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	body, w := io.Pipe()
	go func() {
		for _, b := range []byte(s.answer) {
			if sleep.For(r.Context(), time.Second) == nil {
				_, _ = w.Write([]byte{b})
			}
		}
		w.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func TestWaitTimeoutLimitsWaitingOnly(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		const limit = 30 * time.Second
		c, err := New(Config{Servers: []string{"https://a.invalid"}, RetryFor: -1, WaitTimeout: limit})
		require.NoError(t, err)
		server := &slowServer{answer: "{}"}
		c.transport = server
		request := call{method: http.MethodGet}
		for range 100 {
			_, err = c.do(t.Context(), request)
			require.NoError(t, err)
		}
		download := call{method: http.MethodGet, stream: &stream{}}
		server.answer = strings.Repeat("a", 100)
		_, err = c.do(t.Context(), download)
		require.NoError(t, err)

		server.down = true
		for _, q := range []call{request, download} {
			began := time.Now()
			_, err = c.do(t.Context(), q)
			require.ErrorIs(t, err, ErrUnavailable)
			require.LessOrEqual(t, time.Since(began), limit)
		}

		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		_, err = c.do(ctx, call{method: http.MethodGet, retryForever: true})
		require.ErrorIs(t, asPendingError(ctx, &wire.PendingAllocation{}, err), syscall.ECONNREFUSED,
			"a wait ends with its real cause")
	})
}
