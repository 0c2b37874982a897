package access

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/ratelimit"
)

// These limits protect a node from faulty callers. Callers that work correctly stay far below them.
const (
	// These constants limit how many wrong tokens are tolerated per second and in one burst, both
	// for one address and for all addresses together.
	failuresPerAddress   = 5
	failuresBurst        = 50
	failuresInTotal      = 100
	failuresInTotalBurst = 500

	// maxVerified is the maximum number of valid pod tokens that are remembered.
	maxVerified = 20_000
	// verifiedFor is how long a pod token is exempt from these rate limits after it was found to be
	// valid.
	verifiedFor = 10 * time.Minute
)

// loginLimiter limits the work that wrong tokens cause. It does not affect valid access tokens,
// because those are looked up before any rate limit applies.
type loginLimiter struct {
	// localRejections counts the tokens that were rejected without a request to Kubernetes, and
	// failedReviews counts those that Kubernetes rejected. The two are counted separately, so that
	// the cheap local rejections do not delay the token reviews of pods.
	localRejections, failedReviews failureLimiter

	// verified remembers valid pod tokens by their hash. Each token is exempt from the rate limits
	// until the stored time. Otherwise a faulty caller could lock out the pods that share its
	// address.
	seed     maphash.Seed
	mu       sync.Mutex
	verified map[uint64]time.Time
}

// failureLimiter counts wrong tokens for each address and in total.
type failureLimiter struct {
	addresses *ratelimit.Buckets
	all       *ratelimit.Buckets // all has a single bucket, whose name is empty.
}

func newFailureLimiter() failureLimiter {
	return failureLimiter{
		addresses: ratelimit.New(failuresPerAddress, failuresBurst),
		all:       ratelimit.New(failuresInTotal, failuresInTotalBurst),
	}
}

// record records a failure. It returns how long the caller must wait, or 0 if no limit is exceeded.
func (f failureLimiter) record(remote string) (wait time.Duration) {
	now := time.Now()
	return max(f.addresses.Take(addressPrefix(remote), now), f.all.Take("", now))
}

// retryAfter returns how long the caller must wait before another failure is tolerated. It records
// nothing.
func (f failureLimiter) retryAfter(remote string) time.Duration {
	now := time.Now()
	return max(f.addresses.Empty(addressPrefix(remote), now), f.all.Empty("", now))
}

func newLoginLimiter() *loginLimiter {
	return &loginLimiter{
		localRejections: newFailureLimiter(),
		failedReviews:   newFailureLimiter(),
		seed:            maphash.MakeSeed(),
		verified:        make(map[uint64]time.Time),
	}
}

// reviewWait returns how long an address must wait before Kubernetes reviews another of its tokens,
// or 0 if it need not wait. The limit for all addresses together is enforced only if this address
// has recently sent a token that Kubernetes rejected.
func (l *loginLimiter) reviewWait(remote, token string) time.Duration {
	now := time.Now()
	wait := l.failedReviews.addresses.Empty(addressPrefix(remote), now)
	if l.failedReviews.addresses.Used(addressPrefix(remote), now) {
		wait = max(wait, l.failedReviews.all.Empty("", now))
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

// rememberVerified exempts a valid pod token from the rate limits for a while.
func (l *loginLimiter) rememberVerified(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := maphash.String(l.seed, token)
	if _, known := l.verified[name]; !known && len(l.verified) >= maxVerified {
		for other := range l.verified { // Evict an arbitrary entry.
			delete(l.verified, other)
			break
		}
	}
	l.verified[name] = time.Now().Add(verifiedFor)
}

// addressPrefix returns the part of an address that its owner cannot change at will. That is a
// whole IPv4 address, but only the /64 prefix of an IPv6 address, because one host can use all
// addresses with that prefix.
func addressPrefix(remote string) string {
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
