package client

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestOneSlowAnswerDoesNotLeadToUnreachableMembers(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 3)
		c, _ := connect(t, cluster, func(config *Config) { config.Servers = cluster.URLs()[:1] })
		_, err := c.Cluster(t.Context())
		require.NoError(t, err)
		slowOnce := silent(0, 2)
		cluster.Intercept = func(at int, w http.ResponseWriter, r *http.Request) bool {
			return slowOnce(at, w, r) || (at != 0 && silent(at, 1)(at, w, r))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var together sync.WaitGroup
		for range 2 {
			together.Go(func() { _, _ = c.Pools(ctx) })
		}
		together.Wait()
		require.Zero(t, failuresUntilSuccess(t, c, time.Second))

		cluster.Lead(1)
		cluster.Intercept = silent(0, 1<<10)
		require.Equal(t, 2, failuresUntilSuccess(t, c, time.Second), "the address really hangs")
	})
}

// behindBalancer returns a client of a balancer that passes TLS through, so that all requests of a
// connection reach one node. The first connection leads to the odd node.
func behindBalancer(t *testing.T, serve func(w http.ResponseWriter, r *http.Request, isOdd bool)) *Client {
	t.Helper()
	var first sync.Once
	var odd string
	balancer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first.Do(func() { odd = r.RemoteAddr })
		serve(w, r, r.RemoteAddr == odd)
	}))
	balancer.EnableHTTP2 = true
	balancer.StartTLS()
	t.Cleanup(balancer.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: balancer.Certificate().Raw})
	c, err := New(Config{Servers: []string{balancer.URL}, CA: ca, RequestTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestFollowLeavesTheConnectionToAStaleNode(t *testing.T) {
	t.Parallel()
	c := behindBalancer(t, func(w http.ResponseWriter, r *http.Request, isStale bool) {
		switch {
		case r.URL.Path != "/v1/events":
			clienttest.Answer(w, wire.Cluster{})
		case isStale:
			fmt.Fprint(w, "event: heartbeat\ndata: {\"ageMs\":-1}\n\n")
		default:
			fmt.Fprint(w, "event: change\ndata: {\"id\":\"next\"}\n\n")
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var last string
	_ = c.Follow(ctx, func(e wire.Event) {
		if e.ID != "" {
			last = e.ID
			cancel()
		}
	})
	require.Equal(t, "next", last)
}

func TestCallsLeaveTheConnectionToANodeWithoutALeader(t *testing.T) {
	t.Parallel()
	for _, isBusy := range []bool{false, true} {
		held := make(chan struct{})
		c := behindBalancer(t, func(w http.ResponseWriter, r *http.Request, isCutOff bool) {
			switch {
			case r.URL.Path == "/v1/seed":
				close(held)
				<-r.Context().Done()
			case isCutOff:
				clienttest.Problem(w, http.StatusServiceUnavailable, TypeNoLeader, "cut off")
			default:
				clienttest.Answer(w, struct{}{})
			}
		})
		// Each call makes one attempt, as with a short deadline.
		c.config.RetryFor = time.Nanosecond
		c.members = []*url.URL{{Scheme: "https", Host: porttest.Reserve(t).String()}} // It cannot be reached.
		if isBusy {
			var other sync.WaitGroup
			t.Cleanup(other.Wait)
			other.Go(func() { _, _ = c.Seed(t.Context()) })
			<-held
		}
		require.LessOrEqual(t, failuresUntilSuccess(t, c, time.Minute), 2, "busy: %t", isBusy)
	}
}

func TestFailingTokenFuncKeepsAnOutcomeUnknown(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var lost sync.Once
	issuer := make(chan Token, 1)
	issuer <- clienttest.Token
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		lost.Do(func() { clienttest.Problem(w, http.StatusServiceUnavailable, "outcome-unknown", "who knows") })
		return true
	}
	c, _ := connect(t, cluster, func(config *Config) {
		config.Token = ""
		config.TokenFunc = func(context.Context) (Token, error) {
			select {
			case token := <-issuer:
				return token, nil
			default:
				return "", errors.New("the issuer is down")
			}
		}
	})
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.ErrorIs(t, err, ErrToken)
	require.ErrorIs(t, err, ErrOutcomeUnknown)
}
