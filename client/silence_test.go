package client

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// impatient makes a client ask the next server after a short time.
func impatient(c *Client) *Client {
	c.silentAfter = 100 * time.Millisecond
	return c
}

// silent does not answer the first n requests to a node.
func silent(node, n int) func(int, http.ResponseWriter, *http.Request) bool {
	left := make(chan struct{}, n)
	for range n {
		left <- struct{}{}
	}
	return func(at int, _ http.ResponseWriter, r *http.Request) bool {
		if at != node {
			return false
		}
		select {
		case <-left:
			_, _ = io.Copy(io.Discard, r.Body) // the server notices a canceled request only then
			<-r.Context().Done()
			return true
		default:
			return false
		}
	}
}

func TestNextServerIsAskedWhenOneIsSilent(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 3)
		cluster.Lead(1)
		cluster.Intercept = silent(0, 1<<10)
		c, clock := connect(t, cluster, func(config *Config) { config.RequestTimeout = time.Minute })
		a, _, err := c.Allocate(t.Context(), ask("a", 2), 0)
		require.NoError(t, err)
		require.Len(t, a.Keys, 2)
		require.Empty(t, clock.pauses())
	})
}

func TestOnlySilentServerGetsTheWholeTimeout(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = silent(0, 1)
		c, clock := connect(t, cluster, func(config *Config) { config.RequestTimeout = time.Second })
		began := time.Now()
		_, err := impatient(c).Seed(t.Context())
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), time.Second)
		require.Len(t, clock.pauses(), 1)
	})
}

// A slow answer arrives in the second round, which waits for the whole timeout.
func TestSlowAnswersArrive(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
			select {
			case <-r.Context().Done():
				return true
			case <-time.After(2 * time.Second):
				return false
			}
		}
		c, clock := connect(t, cluster, func(config *Config) { config.RequestTimeout = time.Minute })
		_, err := impatient(c).Cluster(t.Context())
		require.NoError(t, err)
		require.Len(t, clock.pauses(), 1)
	})
}

func TestUnrepeatableRequestWaitsForASilentServer(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		cluster.Intercept = silent(0, 1)
		c, _ := connect(t, cluster, func(config *Config) { config.RequestTimeout = time.Second })
		began := time.Now()
		_, err := impatient(c).Transfer(t.Context(), "")
		require.ErrorIs(t, err, ErrOutcomeUnknown)
		require.GreaterOrEqual(t, time.Since(began), time.Second)
		require.Len(t, cluster.Requests(), 1)
	})
}

// A leader whose disk is slow gets its time as soon as another server redirects to it.
func TestSlowLeaderIsAskedForLongerAfterARedirect(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 3)
		cluster.Lead(0)
		c, clock := connect(t, cluster, func(config *Config) { config.RequestTimeout = time.Minute })
		cluster.Intercept = func(at int, _ http.ResponseWriter, r *http.Request) bool {
			if at != 0 {
				return false
			}
			select {
			case <-r.Context().Done():
				return true
			case <-time.After(c.silentAfter + 500*time.Millisecond):
				return false
			}
		}
		_, _, err := c.Allocate(t.Context(), ask("a", 2), 0)
		require.NoError(t, err)
		require.Empty(t, clock.pauses(), "in the first round")
	})
}

// failuresUntilSuccess counts the calls that fail, each with a deadline, until one succeeds.
func failuresUntilSuccess(t *testing.T, c *Client, deadline time.Duration) int {
	t.Helper()
	for failures := range 10 {
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		_, err := c.Pools(ctx)
		cancel()
		if err == nil {
			return failures
		}
	}
	require.Fail(t, "no call succeeds")
	return 0
}

func TestShortCallsSoonAvoidASilentServer(t *testing.T) {
	t.Parallel()
	for _, deadline := range []time.Duration{50 * time.Millisecond, silentAfter, silentAfter + time.Millisecond} {
		porttest.InVirtualTime(t, func(t *testing.T) {
			cluster := clienttest.Start(t, 2)
			cluster.Lead(1)
			var hung atomic.Int64
			cluster.Intercept = func(at int, _ http.ResponseWriter, r *http.Request) bool {
				if int64(at) == hung.Load() {
					<-r.Context().Done()
					return true
				}
				<-time.After(10 * time.Millisecond)
				return false
			}
			c, _ := connect(t, cluster)
			require.Equal(t, 1, failuresUntilSuccess(t, c, deadline), deadline)
			require.Zero(t, failuresUntilSuccess(t, c, deadline), deadline)

			hung.Store(1)
			cluster.Lead(0)
			require.Equal(t, 1, failuresUntilSuccess(t, c, deadline), "the silent server was not dropped")
		})
	}
}

func TestMembersAreNotListedByASilentServer(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 3)
		cluster.Lead(2)
		cluster.Intercept = silent(0, 1<<10)
		c, _ := connect(t, cluster, func(config *Config) { config.Servers = cluster.URLs()[:2] })
		require.Equal(t, 1, failuresUntilSuccess(t, c, time.Second))
	})
}

func TestShortCallsAskToForwardIfOnlyTheyCannotReachTheLeader(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		cluster.Intercept = func(at int, w http.ResponseWriter, r *http.Request) bool {
			switch {
			case at == 0:
				<-r.Context().Done()
			case r.Header.Get(wire.ForwardHeader) != "":
				cluster.Serve(0, w, r)
			default:
				return false
			}
			return true
		}
		c, _ := connect(t, cluster)
		require.Equal(t, 2, failuresUntilSuccess(t, c, time.Second))
	})
}

func TestHealthyClusterGetsOneRequestForEachCall(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.Lead(2)
	c, _ := connect(t, cluster)
	for range 10 {
		require.Zero(t, failuresUntilSuccess(t, c, time.Minute))
	}
	require.Len(t, cluster.Requests(), 11, "only the first call is redirected")
}
