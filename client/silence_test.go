package client

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
