package access

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/ratelimit"
)

// Limits protect a node from faulty callers; others stay far below them.
const (
	// Wrong tokens per second, by address and in total.
	failuresPerAddress = 5
	failuresBurst      = 50
	failuresInAll      = 100
	failuresInAllBurst = 500

	// maxVerified limits the remembered pod tokens.
	maxVerified = 20_000
	// verifiedFor is how long a valid pod token bypasses the limits.
	verifiedFor = 10 * time.Minute
)

// logins limits the cost of wrong tokens. It does not affect tokens of the file or the state, which
// are always looked up.
type logins struct {
	// wrong counts tokens rejected without a request to Kubernetes, reviews those that Kubernetes
	// rejected. They are separate, so that cheap rejections do not block pods.
	wrong, reviews failures

	// verified has hashes of valid pod tokens, so that pods are not limited by other callers behind the
	// same address.
	seed     maphash.Seed
	mu       sync.Mutex
	verified map[uint64]time.Time
}

// failures are counted by address and in total.
type failures struct {
	addresses *ratelimit.Buckets
	all       *ratelimit.Buckets // under one name
}

func newFailures() failures {
	return failures{
		addresses: ratelimit.New(failuresPerAddress, failuresBurst),
		all:       ratelimit.New(failuresInAll, failuresInAllBurst),
	}
}

// count counts a failure. It returns how long to wait, 0 within the limit.
func (f failures) count(remote string) (wait time.Duration) {
	now := time.Now()
	return max(f.addresses.Take(network(remote), now), f.all.Take("", now))
}

func newLogins() *logins {
	return &logins{wrong: newFailures(), reviews: newFailures(), seed: maphash.MakeSeed(), verified: make(map[uint64]time.Time)}
}

// reviewWait returns how long to wait before the next review for this address, 0 if there is no need
// to. The total limit only affects addresses with failures.
func (l *logins) reviewWait(remote, token string) time.Duration {
	now := time.Now()
	wait := l.reviews.addresses.Empty(network(remote), now)
	if l.reviews.addresses.Used(network(remote), now) {
		wait = max(wait, l.reviews.all.Empty("", now))
	}
	if wait == 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Before(l.verified[maphash.String(l.seed, token)]) {
		return 0
	}
	return wait
}

// remember remembers a valid pod token.
func (l *logins) remember(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := maphash.String(l.seed, token)
	if _, known := l.verified[name]; !known && len(l.verified) >= maxVerified {
		for other := range l.verified { // any
			delete(l.verified, other)
			break
		}
	}
	l.verified[name] = time.Now().Add(verifiedFor)
}

// network returns the part of an address that its owner cannot change at will: an IPv6 host has
// 2^64 addresses.
func network(remote string) string {
	address, err := netip.ParseAddr(remote)
	if err != nil || address.Unmap().Is4() {
		return remote
	}
	prefix, err := address.WithZone("").Prefix(64)
	if err != nil {
		return remote
	}
	return prefix.String()
}
