// Package ratelimit limits rates by name.
package ratelimit

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxBuckets limits the memory.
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
		b.makeRoom(now)
		l = rate.NewLimiter(b.rate, b.burst)
		b.each[name] = l
	}
	if l.AllowN(now, 1) {
		return 0
	}
	return refill(l, now)
}

// Empty returns how long to wait for a token, 0 if there is one.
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

// makeRoom removes a full bucket, which makes no difference, else any. It checks only a few,
// because it runs under load.
func (b *Buckets) makeRoom(now time.Time) {
	if len(b.each) < maxBuckets {
		return
	}
	const looks = 16
	n := 0
	last := ""
	for name, l := range b.each { // in random order
		n++
		last = name
		if n == looks || l.TokensAt(now) >= float64(b.burst) {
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
	lacks := 1 - l.TokensAt(now)
	if lacks <= 0 {
		return 0
	}
	return max(time.Millisecond, time.Duration(lacks/float64(l.Limit())*float64(time.Second)))
}
