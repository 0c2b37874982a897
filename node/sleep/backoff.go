package sleep

import (
	"math/rand/v2"
	"time"
)

// Backoff computes the pauses between attempts. The first pause is First, and each further one is
// twice as long, up to Max.
type Backoff struct {
	First, Max time.Duration

	failures int
}

// After returns the pause after this many consecutive failures, counted from 1.
func (b *Backoff) After(failures int) time.Duration {
	doublings := max(0, failures-1)
	if b.First > b.Max>>doublings {
		return b.Max
	}
	return b.First << doublings
}

// Next counts a failure, and returns the pause that follows it.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return b.After(b.failures)
}

// Reset forgets the failures.
func (b *Backoff) Reset() { b.failures = 0 }

// Jitter shortens a pause at random by up to half, so that callers that failed together do not
// retry together.
func Jitter(pause time.Duration) time.Duration {
	return pause/2 + rand.N(pause/2+1) //nolint:gosec // no secret
}
