// Package ratelimit keeps a separate rate limit for each name, such as a caller or an address.
package ratelimit

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxBuckets limits the number of buckets, and with it the memory that they use.
const maxBuckets = 20_000

// Buckets are token buckets by name.
type Buckets struct {
	rate  rate.Limit
	burst int

	mu   sync.Mutex
	each map[string]*rate.Limiter
}

// New creates buckets that refill at this rate up to burst.
func New(perSecond float64, burst int) *Buckets {
	return &Buckets{rate: rate.Limit(perSecond), burst: burst, each: make(map[string]*rate.Limiter)}
}

// Take takes a token. It returns how long to wait if there is none, else 0.
func (b *Buckets) Take(name string, now time.Time) (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.each[name]
	if l == nil {
		b.evictOne(now)
		l = rate.NewLimiter(b.rate, b.burst)
		b.each[name] = l
	}
	if l.AllowN(now, 1) {
		return 0
	}
	return refill(l, now)
}

// Empty returns how long to wait for a token, or 0 if there is one. It does not take the token.
func (b *Buckets) Empty(name string, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l := b.each[name]; l != nil {
		return refill(l, now)
	}
	return 0
}

// Used reports whether the bucket is not full.
func (b *Buckets) Used(name string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.each[name]
	return l != nil && l.TokensAt(now) < float64(b.burst)
}

// evictOne removes one bucket if the limit is reached. It prefers a full bucket, because a new one would behave the same. It
// examines only a few buckets, because it runs when the node is under load.
func (b *Buckets) evictOne(now time.Time) {
	if len(b.each) < maxBuckets {
		return
	}
	const maxExamined = 16
	n := 0
	last := ""
	for name, l := range b.each { // The order is random.
		n++
		last = name
		if n == maxExamined || l.TokensAt(now) >= float64(b.burst) {
			break
		}
	}
	delete(b.each, last)
}

// Len returns the number of buckets.
func (b *Buckets) Len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.each)
}

// refill returns how long the limiter needs for one token, 0 if it has one.
func refill(l *rate.Limiter, now time.Time) time.Duration {
	missing := 1 - l.TokensAt(now)
	if missing <= 0 {
		return 0
	}
	return max(time.Millisecond, time.Duration(missing/float64(l.Limit())*float64(time.Second)))
}
