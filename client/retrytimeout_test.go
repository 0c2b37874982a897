package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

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
			require.EqualError(t, err, "no server could answer in time: "+cluster.URLs()[0]+": connection refused: context deadline exceeded")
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
