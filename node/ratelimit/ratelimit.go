// Package ratelimit keeps separate limits for each name, such as a caller or an address: on rates
// ([Buckets], [Pods]), on the amount in use ([Quota]), and on the work in progress ([Slots]).
package ratelimit

import (
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/node/format"
)

// maxBuckets limits the number of buckets, and with it the memory that they use.
const maxBuckets = 20_000

// Buckets is a set of token buckets, one for each name.
type Buckets struct {
	rate  rate.Limit
	burst int

	mu    sync.Mutex
	byKey map[string]*rate.Limiter
}

// New creates a set of buckets. Each bucket holds up to burst tokens, and gains perSecond tokens
// per second.
func New(perSecond float64, burst int) *Buckets {
	return &Buckets{rate: rate.Limit(perSecond), burst: burst, byKey: make(map[string]*rate.Limiter)}
}

// Take removes a token from the named bucket and returns 0. If the bucket is empty, it returns how
// long to wait for a token.
func (b *Buckets) Take(name string, now time.Time) (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.byKey[name]
	if l == nil {
		b.evictOne(now)
		l = rate.NewLimiter(b.rate, b.burst)
		b.byKey[name] = l
	}
	if l.AllowN(now, 1) {
		return 0
	}
	return timeUntil(l, 1, now)
}

// Empty returns how long to wait for a token, or 0 if there is one. It does not take the token.
func (b *Buckets) Empty(name string, now time.Time) time.Duration { return b.Until(name, 1, now) }

// Until returns how long it takes until the named bucket has so many tokens, or 0 if it has them.
func (b *Buckets) Until(name string, tokens int, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l := b.byKey[name]; l != nil {
		return timeUntil(l, tokens, now)
	}
	return 0
}

// Used reports whether tokens were taken from the named bucket and have not been refilled yet.
func (b *Buckets) Used(name string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.byKey[name]
	return l != nil && l.TokensAt(now) < float64(b.burst)
}

// evictOne removes one bucket if the limit is reached. It prefers a full bucket, because a new
// bucket also starts full, so nothing is lost. It examines only a few buckets, because it runs when
// the node is under load.
func (b *Buckets) evictOne(now time.Time) {
	if len(b.byKey) < maxBuckets {
		return
	}
	const maxExamined = 16
	n := 0
	last := ""
	for name, l := range b.byKey { // The order is random.
		n++
		last = name
		if n == maxExamined || l.TokensAt(now) >= float64(b.burst) {
			break
		}
	}
	delete(b.byKey, last)
}

// Len returns the number of buckets.
func (b *Buckets) Len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.byKey)
}

func timeUntil(l *rate.Limiter, tokens int, now time.Time) time.Duration {
	missing := float64(tokens) - l.TokensAt(now)
	if missing <= 0 {
		return 0
	}
	return max(time.Millisecond, time.Duration(missing/float64(l.Limit())*float64(time.Second)))
}

// Pods applies two rate limits to each credential: one per pod, and one across all pods. A pod is
// identified by its namespace and name, because a caller can make up the UID. The limit across all
// pods is needed because a caller with a shared credential can make up the name too.
type Pods struct{ each, all *Buckets }

// NewPods creates a limiter that allows each pod the given rate and burst. For a credential as a
// whole, both values are multiplied by the parameter pods.
func NewPods(perSecond float64, burst, pods int) *Pods {
	return &Pods{each: New(perSecond, burst), all: New(perSecond*float64(pods), burst*pods)}
}

// Take counts one action and returns 0. If a limit is reached, it returns how long to wait. The
// refused actions of one pod do not count against the other pods of its credential.
func (p *Pods) Take(credential, namespace, name string, now time.Time) (wait time.Duration) {
	if wait := p.each.Take(credential+" "+format.PodName(namespace, name), now); wait > 0 {
		return wait
	}
	return p.all.Take(credential, now)
}
