package jsonrpc

import (
	"sync"
	"time"
)

const (
	// maxBatch is the maximum number of calls per request. go-ethereum allows 1,000.
	maxBatch = 100
	// smallBatch is the size up to which a single rate limit does not shrink a batch. If the service counts requests instead of
	// calls, smaller batches would make things worse.
	smallBatch = 10
	// A reduced size is kept for statedLimitLife if the service has blamed the batch. Otherwise the refusal may have had
	// another cause, and the size is kept only for guessedLimitLife.
	statedLimitLife  = time.Hour
	guessedLimitLife = 5 * time.Minute
)

// batchSize learns how many calls a service accepts in one request.
type batchSize struct {
	mu         sync.Mutex
	limit      int
	limitUntil time.Time
	// suspect is the size of the last request that met a rate limit. It is 0 once a request of that size was answered.
	suspect int
}

// size returns the size to try. An outdated limit grows by doubling, so that one refusal finds it again if it still holds.
func (b *batchSize) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.limit == 0 {
		return maxBatch
	}
	if time.Now().After(b.limitUntil) {
		b.limit = min(2*b.limit, maxBatch)
		b.limitUntil = time.Now().Add(guessedLimitLife)
	}
	return b.limit
}

func (b *batchSize) keepSize(size int, life time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = size
	b.limitUntil = time.Now().Add(life)
}

// noteRateLimited reports whether a request may exceed a limit of calls per second on its own, so that no pause would help.
func (b *batchSize) noteRateLimited(count int) (tooLarge bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	again := b.suspect > 0
	b.suspect = count
	return count > 1 && (again || count > smallBatch)
}

func (b *batchSize) noteAnswered(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if count >= b.suspect {
		b.suspect = 0
	}
}
