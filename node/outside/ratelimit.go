package outside

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// BriefPause is the longest pause for which a request waits. During a longer pause it fails at
	// once, so that its caller can report the reason or turn to another service.
	BriefPause = time.Second
	// maxBackoff limits the pause after rate limits without Retry-After.
	maxBackoff = time.Minute
	// maxRetryAfter limits Retry-After, so that the node recovers without a restart if the value
	// was wrong or the quota has been raised since.
	maxRetryAfter = 10 * time.Minute
)

// rateLimit holds back the requests to a service that has asked for a pause.
type rateLimit struct {
	mu      sync.Mutex
	backoff backoff.ExponentialBackOff
	until   time.Time
	cause   Refusal
}

func newRateLimit(firstPause time.Duration) *rateLimit {
	return &rateLimit{backoff: sleep.Backoff(cmp.Or(firstPause, BriefPause), maxBackoff)}
}

// allow returns nil when a request may be sent.
func (l *rateLimit) allow(ctx context.Context) error {
	for {
		l.mu.Lock()
		left := time.Until(l.until)
		cause := l.cause
		l.mu.Unlock()
		if left <= 0 {
			return nil
		}
		if cause.Pause > BriefPause || sleep.For(ctx, left) != nil {
			cause.Unsent = true
			return &cause
		}
	}
}

// record notes the result of a request; refusal is nil after a success. If the service wants a
// pause, record sets refusal.Pause.
func (l *rateLimit) record(refusal *Refusal, header http.Header) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if refusal == nil {
		l.backoff.Reset()
		return
	}
	retryAfter := RetryAfter(header)
	overloaded := refusal.Status == http.StatusServiceUnavailable && retryAfter > 0
	if !refusal.RateLimited && !overloaded {
		return
	}
	now := time.Now()
	if now.Before(l.until) {
		// Requests that were in flight together count as one failure.
		refusal.Pause = max(retryAfter, l.cause.Pause)
	} else {
		refusal.Pause = max(retryAfter, l.backoff.NextBackOff())
	}
	l.until = now.Add(refusal.Pause)
	l.cause = *refusal
}

// RetryAfter returns the delay in a response's Retry-After header, which has seconds or a date (RFC
// 9110, section 10.2.3). The result is at most ten minutes, and 0 if the header is missing or
// invalid.
func RetryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(value, 64); err == nil && seconds > 0 {
		return time.Duration(min(seconds, maxRetryAfter.Seconds()) * float64(time.Second))
	}
	date, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	// The date comes from the service's clock, which can differ from ours.
	now, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		now = time.Now().Truncate(time.Second)
	}
	return min(max(0, date.Sub(now)), maxRetryAfter)
}
