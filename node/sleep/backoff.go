package sleep

import (
	"math/rand/v2"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Backoff returns pauses between attempts that begin with first, and double up to longest.
func Backoff(first, longest time.Duration) backoff.ExponentialBackOff {
	return backoff.ExponentialBackOff{InitialInterval: min(first, longest), MaxInterval: longest, Multiplier: 2}
}

// PauseAfter returns the pause of a [Backoff] after this many failures in a row, counted from 1.
func PauseAfter(failures int, first, longest time.Duration) time.Duration {
	pauses := Backoff(first, longest)
	pause := pauses.NextBackOff()
	for n := 1; n < failures && pause < longest; n++ {
		pause = pauses.NextBackOff()
	}
	return pause
}

// Jitter shortens a pause at random by up to half, so that callers that failed together do not
// retry together.
func Jitter(pause time.Duration) time.Duration {
	return pause/2 + rand.N(pause/2+1) //nolint:gosec // no secret
}
