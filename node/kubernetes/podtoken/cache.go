package podtoken

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/node/failpoint"
)

// These constants are the limits of a [Cache].
const (
	// KeepAccepted is the longest time that an accepted token is cached. So the token of a deleted
	// pod can keep working for this long.
	KeepAccepted = 10 * time.Second
	// KeepRefused is how long a rejection is cached.
	KeepRefused = 2 * time.Second
	// maxCached is the maximum number of cached results.
	maxCached     = 20_000
	reviewTimeout = 5 * time.Second
	// reviewRate and reviewBurst limit the reviews per second, and maxConcurrent limits how many
	// run at a time.
	reviewRate    = 500
	reviewBurst   = 1000
	maxConcurrent = 64
)

// Cache caches the results of token reviews for a short time, and runs at most one review per token
// at a time. It stores only the hash of a token, never the token itself.
type Cache struct {
	reviewer Reviewer
	audience string
	limiter  *rate.Limiter
	slots    chan struct{}
	reviews  *prometheus.CounterVec
	// keys are the public keys of Kubernetes, or nil before they were fetched.
	keys atomic.Pointer[jose.JSONWebKeySet]

	mu       sync.Mutex
	results  map[[sha256.Size]byte]*result
	order    [][sha256.Size]byte // order has the keys of results, oldest first.
	accepted map[[sha256.Size]byte]acceptedPod
	health   health
}

// acceptedPod is the pod of an accepted token.
type acceptedPod struct {
	pod     Pod
	expires time.Time
	refresh time.Time // refresh is when the next review is due.
	// used is when the token's last review ended, even without an answer. Every token in use is
	// reviewed regularly, so this approximates the token's last use.
	used time.Time
	// rejected is true if Kubernetes has rejected the token although its signature is valid.
	// Without this mark, [Cache.Presume] would accept the token on its signature alone while
	// Kubernetes is unreachable.
	rejected bool
}

// Recall returns the pod of a token that Kubernetes accepted earlier. It keeps doing so until the
// token expires or a later review rejects it. The result may be outdated, so use it only for
// requests that let a pod keep what it already has.
func (c *Cache) Recall(token string) (Pod, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, known := c.accepted[sha256.Sum256([]byte(token))]
	return v.pod, known && !v.rejected && failpoint.Now().Before(v.expires)
}

// Refresh starts a new review in the background for a token that [Cache.Recall] knows, if the last
// review is old enough. Each review is delayed by up to a second. Without the delay, the reviews
// would compete with signing for the CPU, because all pods send their requests at the same moment
// of an Ethereum slot. A review has its own timeout and does not end with ctx.
func (c *Cache) Refresh(ctx context.Context, token string) {
	key := sha256.Sum256([]byte(token))
	now := failpoint.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if v, known := c.accepted[key]; known && !v.rejected && !now.Before(v.refresh) {
		// If this review fails, the next one is due after its timeout.
		v.refresh = now.Add(reviewTimeout)
		c.accepted[key] = v
		time.AfterFunc(time.Duration(key[0])*time.Second/256, func() {
			_, _ = c.Review(context.WithoutCancel(ctx), token)
		})
	}
}

// updateAccepted records the outcome r of a token's review in c.accepted, from which [Cache.Recall]
// answers.
func (c *Cache) updateAccepted(token string, r *result, expires time.Time) {
	key := sha256.Sum256([]byte(token))
	switch {
	case r.revoked:
		c.remember(key, acceptedPod{expires: expires, rejected: true})
	case errors.Is(r.err, ErrRefused):
		delete(c.accepted, key)
	case r.err == nil:
		c.remember(key, acceptedPod{pod: r.pod, expires: expires, refresh: failpoint.Now().Add(KeepAccepted)})
	default:
		if entry, known := c.accepted[key]; known {
			c.remember(key, entry)
		}
	}
}

// remember adds an entry to c.accepted. The caller holds the lock.
func (c *Cache) remember(key [sha256.Size]byte, entry acceptedPod) {
	if len(c.accepted) >= maxCached {
		c.shrinkAccepted()
	}
	entry.used = failpoint.Now()
	c.accepted[key] = entry
}

// shrinkAccepted drops the expired entries of c.accepted. If that leaves the map more than 90%
// full, it also drops arbitrary entries, so that the next scan is not needed at once.
func (c *Cache) shrinkAccepted() {
	now := failpoint.Now()
	maps.DeleteFunc(c.accepted, func(_ [sha256.Size]byte, v acceptedPod) bool { return !now.Before(v.expires) })
	for key := range c.accepted {
		if len(c.accepted) <= maxCached*9/10 {
			return
		}
		delete(c.accepted, key)
	}
}

// result is the outcome of a review. It is pending until done is closed.
type result struct {
	done  chan struct{}
	pod   Pod
	err   error
	until time.Time // until is when the result expires. It is zero while the result is pending.
	// revoked is true if Kubernetes has rejected a token that it had signed, usually because the
	// pod was deleted.
	revoked bool
}

// NewCache returns a cache for tokens with this audience.
func NewCache(reviewer Reviewer, audience string) *Cache {
	return &Cache{
		reviewer: reviewer, audience: audience, reviews: newReviewCounter(),
		limiter: rate.NewLimiter(reviewRate, reviewBurst), slots: make(chan struct{}, maxConcurrent),
		results: make(map[[sha256.Size]byte]*result), accepted: make(map[[sha256.Size]byte]acceptedPod),
	}
}

// CheckClaims rejects a token whose claims alone show that it is invalid. It sends no request.
// Errors wrap [ErrRefused].
func (c *Cache) CheckClaims(token string) error {
	if _, ok := c.stillAccepted(sha256.Sum256([]byte(token))); ok {
		return nil
	}
	_, err := CheckClaims(token, c.audience, failpoint.Now())
	return err
}

// stillAccepted returns the token's pod if the cache has an unexpired, successful review of the
// token. A review that is still running does not count. The token's claims need not be checked
// again: they were checked before the review, and the cached result expires no later than the
// token.
func (c *Cache) stillAccepted(key [sha256.Size]byte) (Pod, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.results[key]; r != nil && r.err == nil && failpoint.Now().Before(r.until) {
		return r.pod, true
	}
	return Pod{}, false
}

// Review implements [Reviewer]. It asks Kubernetes only if the token passes [CheckClaims] and no
// result is cached.
func (c *Cache) Review(ctx context.Context, token string) (Pod, error) {
	key := sha256.Sum256([]byte(token))
	if pod, ok := c.stillAccepted(key); ok {
		return pod, nil
	}
	expires, err := CheckClaims(token, c.audience, failpoint.Now())
	if err != nil {
		return Pod{}, err
	}
	r, isNew := c.resultFor(key)
	if isNew {
		go c.runReview(ctx, r, token, expires)
	}
	select {
	case <-r.done:
		return r.pod, r.err
	case <-ctx.Done():
		return Pod{}, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
}

// ReviewAgain asks Kubernetes to review a token even if the cache holds a successful review. If a
// review of the token is already running, it waits for that result.
func (c *Cache) ReviewAgain(ctx context.Context, token string) (Pod, error) {
	c.mu.Lock()
	if r := c.results[sha256.Sum256([]byte(token))]; r != nil && r.err == nil && !r.until.IsZero() {
		r.until = failpoint.Now()
	}
	c.mu.Unlock()
	return c.Review(ctx, token)
}

// resultFor returns the cached or pending result for a token. If there is none, it creates a
// pending result and returns true with it. The caller must then review the token.
func (c *Cache) resultFor(key [sha256.Size]byte) (r *result, isNew bool) {
	now := failpoint.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	r = c.results[key]
	if r != nil && (r.until.IsZero() || now.Before(r.until)) {
		return r, false
	}
	fresh := r == nil
	r = &result{done: make(chan struct{})}
	c.results[key] = r
	if fresh {
		c.order = append(c.order, key)
	}
	c.evict(now)
	return r, true
}

// evict drops expired results. If the cache is over its size limit, it also drops the oldest
// results.
func (c *Cache) evict(now time.Time) {
	for len(c.order) > 0 {
		oldest := c.results[c.order[0]]
		expired := !oldest.until.IsZero() && !now.Before(oldest.until)
		if !expired && len(c.order) <= maxCached {
			return
		}
		delete(c.results, c.order[0])
		c.order = c.order[1:]
	}
}

// runReview reviews a token and completes r. Other callers may wait for the result, so the review
// continues when ctx ends.
func (c *Cache) runReview(ctx context.Context, r *result, token string, expires time.Time) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reviewTimeout)
	defer cancel()
	pod, err := c.review(ctx, token)
	c.reviews.WithLabelValues(resultLabel(err)).Inc()
	if errors.Is(err, ErrRefused) {
		_, r.revoked = c.verify(token)
	}
	now := failpoint.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(r.done)
	r.pod = pod
	r.err = err
	c.updateAccepted(token, r, expires)
	switch {
	case err == nil:
		r.until = now.Add(KeepAccepted)
		if expires.Before(r.until) {
			r.until = expires
		}
	case errors.Is(err, ErrRefused):
		r.until = now.Add(KeepRefused)
	default: // Other errors are not cached.
		r.until = now
	}
	// Never leave r.until at zero, because that would mark the result as pending.
	if r.until.IsZero() {
		r.until = now
	}
}

func (c *Cache) review(ctx context.Context, token string) (Pod, error) {
	if !c.limiter.Allow() {
		return Pod{}, fmt.Errorf("%w: too many requests", ErrUnavailable)
	}
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return Pod{}, fmt.Errorf("%w: too many concurrent requests", ErrUnavailable)
	}
	pod, err := c.reviewer.Review(ctx, token)
	c.noteReview(err)
	if err != nil {
		return Pod{}, err
	}
	if pod.Namespace == "" || pod.Name == "" || pod.UID == "" {
		return Pod{}, fmt.Errorf("%w: not bound to a pod", ErrRefused)
	}
	return pod, nil
}
