package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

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
		require.ErrorIs(t, stillPending(ctx, &wire.PendingAllocation{}, err), syscall.ECONNREFUSED, "a wait ends with its real cause")
	})
}
