package podtoken

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// reviews counts reviews and returns fixed results.
type reviews struct {
	n      atomic.Int64
	result func(ctx context.Context, token string) (Pod, error)
}

func (r *reviews) Review(ctx context.Context, token string) (Pod, error) {
	r.n.Add(1)
	return r.result(ctx, token)
}

var testPod = Pod{Namespace: "ns", Name: "p", UID: "u", ServiceAccount: "s"}

func always(pod Pod, err error) *reviews {
	return &reviews{result: func(context.Context, string) (Pod, error) { return pod, err }}
}

func goodToken(n int, lasts time.Duration) string {
	return jwt(claimsOf(fmt.Sprintf(`["keysteward","%d"]`, n), time.Now().Add(lasts).Unix()))
}

func TestRecalledTokenIsReviewedInTheBackground(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := always(testPod, nil)
		cache := NewCache(r, "keysteward")
		token := goodToken(1, time.Hour)
		_, err := cache.Review(t.Context(), token)
		require.NoError(t, err)
		recalled := func(after time.Duration) bool {
			<-time.After(after)
			began := time.Now()
			for range 100 {
				cache.Refresh(t.Context(), token)
			}
			require.Equal(t, began, time.Now(), "it does not wait")
			<-time.After(time.Second)
			synctest.Wait()
			_, known := cache.Recall(token)
			return known
		}
		r.result = func(ctx context.Context, _ string) (Pod, error) {
			<-ctx.Done()
			return Pod{}, ErrUnavailable
		}
		require.True(t, recalled(time.Second))
		require.True(t, recalled(KeepAccepted))
		require.True(t, recalled(time.Minute))
		require.EqualValues(t, 3, r.n.Load())
		r.result = always(Pod{}, ErrRefused).result
		require.False(t, recalled(time.Minute))
	})
}

func TestReviewAgainIgnoresACachedAcceptance(t *testing.T) {
	t.Parallel()
	r := always(testPod, nil)
	cache := NewCache(r, "keysteward")
	token := goodToken(1, time.Hour)
	_, err := cache.Review(t.Context(), token)
	require.NoError(t, err)
	r.result = always(Pod{}, ErrUnavailable).result
	_, err = cache.ReviewAgain(t.Context(), token)
	require.ErrorIs(t, err, ErrUnavailable)
	_, known := cache.Recall(token)
	require.True(t, known, "the pod keeps signing")
}

func TestResultsAreCachedBriefly(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err     error
		lasts   time.Duration
		results time.Duration
	}{
		"accepted":             {nil, time.Hour, KeepAccepted},
		"not beyond the token": {nil, 4 * time.Second, 4 * time.Second},
		"refused":              {fmt.Errorf("%w: deleted", ErrRefused), time.Hour, KeepRefused},
		"unavailable":          {fmt.Errorf("%w: unreachable", ErrUnavailable), time.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				r := always(testPod, c.err)
				cache := NewCache(r, "keysteward")
				token := goodToken(1, c.lasts)
				ask := func() {
					pod, err := cache.Review(t.Context(), token)
					require.ErrorIs(t, err, c.err)
					if c.err == nil {
						require.Equal(t, testPod, pod)
					}
				}
				ask()
				require.EqualValues(t, 1, r.n.Load())
				if c.results > 0 {
					<-time.After(c.results - time.Millisecond)
					ask()
					require.EqualValues(t, 1, r.n.Load(), "it was known")
					<-time.After(time.Millisecond)
				}
				ask()
				require.EqualValues(t, 2, r.n.Load(), "it was forgotten")
			})
		})
	}
}

func TestInvalidTokensAreNotReviewed(t *testing.T) {
	t.Parallel()
	r := always(testPod, nil)
	cache := NewCache(r, "keysteward")
	for _, token := range []string{
		"", "kst_x", jwt(claimsOf(`["other"]`, time.Now().Unix()+600)), jwt(claimsOf(`["keysteward"]`, 5)),
	} {
		_, err := cache.Review(t.Context(), token)
		require.ErrorIs(t, err, ErrRefused)
		require.ErrorIs(t, cache.CheckClaims(token), ErrRefused)
	}
	require.NoError(t, cache.CheckClaims(goodToken(1, time.Hour)))
	require.Zero(t, r.n.Load())
	require.Zero(t, cache.size())
}

func TestReviewWithoutPodIsRejected(t *testing.T) {
	t.Parallel()
	for _, pod := range []Pod{{}, {Namespace: "ns", Name: "p"}, {Namespace: "ns", UID: "u"}, {Name: "p", UID: "u"}} {
		_, err := NewCache(always(pod, nil), "keysteward").Review(t.Context(), goodToken(1, time.Hour))
		require.ErrorIs(t, err, ErrRefused)
	}
}

func TestOneReviewPerTokenAtATime(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		released := make(chan struct{})
		r := &reviews{result: func(context.Context, string) (Pod, error) {
			<-released
			return testPod, nil
		}}
		cache := NewCache(r, "keysteward")
		token := goodToken(1, time.Hour)
		first, giveUp := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for i := range 20 {
			ctx := t.Context()
			if i == 0 {
				ctx = first
			}
			wg.Go(func() {
				pod, err := cache.Review(ctx, token)
				if i == 0 {
					require.ErrorIs(t, err, context.Canceled)
					return
				}
				require.NoError(t, err)
				require.Equal(t, testPod, pod)
			})
			synctest.Wait()
		}
		giveUp() // the others still get the result
		synctest.Wait()
		close(released)
		wg.Wait()
		require.EqualValues(t, 1, r.n.Load())
		require.InDelta(t, 1, testutil.ToFloat64(cache.reviews.WithLabelValues("accepted")), 0)
	})
}

func TestWaitingCallerCanCancel(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := &reviews{result: func(ctx context.Context, _ string) (Pod, error) {
			<-ctx.Done()
			return Pod{}, errors.Join(ErrUnavailable, ctx.Err())
		}}
		cache := NewCache(r, "keysteward")
		token := goodToken(1, time.Hour)
		began := time.Now()
		var wg sync.WaitGroup
		wg.Go(func() {
			_, err := cache.Review(t.Context(), token)
			require.ErrorIs(t, err, ErrUnavailable)
			require.Equal(t, reviewTimeout, time.Since(began), "a review has a time limit")
		})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := cache.Review(ctx, token)
		require.ErrorIs(t, err, ErrUnavailable)
		require.Equal(t, time.Second, time.Since(began))
		wg.Wait()
	})
}

// Many plausible tokens cause a bounded number of reviews and use bounded memory.
func TestReviewsAndMemoryAreLimited(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		r := always(Pod{}, fmt.Errorf("%w: forged", ErrRefused))
		cache := NewCache(r, "keysteward")
		rejected := 0
		for i := range maxCached + 5000 {
			_, err := cache.Review(t.Context(), goodToken(i, time.Hour))
			if errors.Is(err, ErrUnavailable) {
				rejected++
			}
		}
		require.EqualValues(t, reviewBurst, r.n.Load())
		require.Equal(t, maxCached+5000-reviewBurst, rejected)
		require.LessOrEqual(t, cache.size(), maxCached)
		<-time.After(KeepRefused)
		_, err := cache.Review(t.Context(), goodToken(-1, time.Hour))
		require.ErrorIs(t, err, ErrRefused)
		require.EqualValues(t, reviewBurst+1, r.n.Load())
		require.Equal(t, 1, cache.size(), "what is over is forgotten")
	})
}

func TestAcceptedResultsAreLimited(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		cache := NewCache(always(testPod, nil), "keysteward")
		cache.limiter = rate.NewLimiter(rate.Inf, 0)
		for i := range maxCached + 100 {
			_, err := cache.Review(t.Context(), goodToken(i, time.Hour))
			require.NoError(t, err)
		}
		require.Equal(t, maxCached, cache.size())
		require.Len(t, cache.results, maxCached)
		require.LessOrEqual(t, len(cache.accepted), maxCached)
	})
}

func TestExpiredTokensAreForgottenBeforeLiveOnes(t *testing.T) {
	t.Parallel()
	cache := NewCache(always(testPod, nil), "keysteward")
	keyOf := func(i int) [32]byte { return [32]byte{byte(i), byte(i >> 8)} }
	const live = 100
	for i := range live {
		cache.remember(keyOf(i), acceptedPod{expires: time.Now().Add(time.Hour), rejected: true})
	}
	for i := range 2 * maxCached {
		cache.remember(keyOf(live+i), acceptedPod{expires: time.Now().Add(-time.Hour)})
	}
	for i := range live {
		require.True(t, cache.accepted[keyOf(i)].rejected, i)
	}
}

// BenchmarkAcceptedToken is what each request of a pod costs between two reviews.
func BenchmarkAcceptedToken(b *testing.B) {
	cache := NewCache(always(testPod, nil), "keysteward")
	token := goodToken(1, time.Hour)
	for b.Loop() {
		require.NoError(b, cache.CheckClaims(token))
		_, err := cache.Review(b.Context(), token)
		require.NoError(b, err)
	}
}

// size is the number of cached and pending results.
func (c *Cache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.order)
}
