package podtoken

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func anyPod(Pod) bool { return true }

func TestOutageBeginsAndEndsWithoutPods(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var hangs atomic.Bool
		cache := NewCache(&reviews{result: func(ctx context.Context, token string) (Pod, error) {
			// A token that Kubernetes has not issued waits for a login webhook.
			if !hangs.Load() && token == "" {
				return Pod{}, ErrRefused
			}
			<-ctx.Done()
			return Pod{}, fmt.Errorf("%w: timed out", ErrUnavailable)
		}}, "keysteward")
		go cache.Probe(t.Context())
		<-time.After(time.Minute)
		require.Nil(t, cache.Outage(anyPod))
		hangs.Store(true)
		<-time.After(time.Hour)
		outage := cache.Outage(anyPod)
		require.NotNil(t, outage)
		outage.Lasted = outage.Lasted.Round(time.Minute)
		require.Equal(t, &Outage{Reason: "timed out", Lasted: time.Hour, NoKeys: true}, outage)
		hangs.Store(false)
		<-time.After(20 * time.Second)
		require.Nil(t, cache.Outage(anyPod))
	})
}

func TestOccasionalAnswerDoesNotEndAnOutage(t *testing.T) {
	t.Parallel()
	cache := NewCache(nil, "keysteward")
	for _, err := range []error{ErrUnavailable, ErrUnavailable, nil} {
		cache.noteReview(err)
		require.NotNil(t, cache.Outage(anyPod))
	}
}

func TestFirstExpiryIsThatOfATokenInUse(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := &reviews{}
		cache := NewCache(r, "keysteward")
		began := time.Now()
		accept := func(name string, lasts time.Duration) string {
			r.result = always(Pod{Namespace: "ns", Name: name, UID: "u"}, nil).result
			token := goodToken(0, lasts)
			_, err := cache.Review(t.Context(), token)
			require.NoError(t, err)
			return token
		}
		accept("moves to another member", 30*time.Minute)
		accept("renewed", 5*time.Minute)
		inUse := []string{
			accept("renewed", time.Hour), accept("later", 2*time.Hour), accept("keystores", 20*time.Minute),
		}
		r.result = always(Pod{}, ErrUnavailable).result
		for range 180 {
			<-time.After(time.Minute)
			for _, token := range inUse {
				_, _ = cache.Review(t.Context(), token)
			}
			if time.Since(began) > unusedAfter {
				outage := cache.Outage(func(p Pod) bool { return p.Name != "keystores" })
				require.WithinDuration(t, began.Add(time.Hour), outage.FirstExpiry, time.Second)
			}
		}
		_, accepted := cache.Recall(inUse[0])
		require.False(t, accepted, "an expired token stays refused")
	})
}
