package jsonrpc

import (
	"sync"
	"time"
)

const (
	// maxBatch is the maximum number of calls per request. go-ethereum allows 1,000.
	maxBatch = 100
	// A batch of up to smallBatch calls shrinks only if it still meets a rate limit after
	// pausesBeforeSplit pauses. If the service counts requests instead of calls, smaller batches
	// would make things worse.
	smallBatch        = 10
	pausesBeforeSplit = 2
	// A reduced size is kept for statedLimitLife if the service has blamed the batch. Otherwise the
	// refusal may have had another cause, and the size is kept only for guessedLimitLife.
	statedLimitLife  = time.Hour
	guessedLimitLife = 5 * time.Minute
)

// batchSize learns how many calls a service accepts in one request.
type batchSize struct {
	mu         sync.Mutex
	limit      int
	limitUntil time.Time
	// suspect is the batch size that may be causing rate limits. pauses counts the rate limits
	// since the service last answered a batch of at least that size.
	pauses, suspect int
}

// size returns the size to try. When the limit expires, it is doubled. If the service still has the
// old limit, a single refusal then halves the size back to it.
func (b *batchSize) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.limit == 0 {
		return maxBatch
	}
	if b.limit < maxBatch && time.Now().After(b.limitUntil) {
		b.pauses = pausesBeforeSplit
		b.suspect = min(b.limit+1, smallBatch)
		b.limit = min(2*b.limit, maxBatch)
		b.limitUntil = time.Now().Add(guessedLimitLife)
	}
	return b.limit
}

func (b *batchSize) keepSize(size int, life time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = size
	b.suspect = size
	b.limitUntil = time.Now().Add(life)
}

// noteRateLimited records that a request with count calls hit a rate limit. It reports whether that
// request alone may exceed the allowed calls per second, in which case only a smaller batch helps,
// and a pause does not.
func (b *batchSize) noteRateLimited(count int) (tooLarge bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pauses++
	b.suspect = count
	return count > 1 && (b.pauses > pausesBeforeSplit || count > smallBatch)
}

func (b *batchSize) noteAnswered(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if count >= b.suspect {
		b.pauses = 0
	}
}
