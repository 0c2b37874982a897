// Package jsonrpc sends JSON-RPC calls to an outside service, in batches of a size that the service accepts.
//
// It uses the call type of go-ethereum, but not its client. That client drops the reason when a whole batch is refused, and
// does not show Retry-After.
package jsonrpc

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/outside"
)

const (
	// maxBatch is the maximum number of calls per request. go-ethereum allows 1,000.
	maxBatch = 100
	// smallBatch is the size up to which a rate limit does not shrink a batch. A larger batch may exceed a limit of calls per
	// second on its own, and would then never succeed.
	smallBatch = 10
	// A reduced size is kept for statedLimitLife if the service has blamed the batch. Otherwise the refusal may have had
	// another cause, and the size is kept only for guessedLimitLife.
	statedLimitLife  = time.Hour
	guessedLimitLife = 5 * time.Minute
)

// Client calls one service. It is safe for concurrent use.
type Client struct {
	Service *outside.Service
	// Timeout limits each HTTP request, and MaxResponse the bytes of its response. Both are required.
	Timeout     time.Duration
	MaxResponse int64

	mu         sync.Mutex
	limit      int
	limitUntil time.Time
}

// Batch makes the calls, and stores each result or error in its element. If Batch returns nil, the service has answered every
// call. A rate limit is never a call's answer.
//
// The calls can be spread over several requests, which are sent in order, one at a time. A refused request is repeated in
// halves, down to single calls without a batch. So all calls must be safe to repeat.
func (c *Client) Batch(ctx context.Context, calls []rpc.BatchElem) error {
	size := c.size()
	guessed := false
	waited := false
	for len(calls) > 0 {
		count := min(size, len(calls))
		err := c.request(ctx, calls[:count], size > 1)
		if err == nil {
			calls = calls[count:]
			waited = false
			continue
		}
		refusal, refused := errors.AsType[*outside.Refusal](err)
		if !refused || refusal.Unsent {
			return err
		}
		half := (count + 1) / 2
		switch {
		case size > 1 && blamesBatch(refusal.Reason):
			size = half
			c.keepSize(size, statedLimitLife)
		case refusal.RateLimited && count > smallBatch:
			size = half
			c.keepSize(size, guessedLimitLife)
		case refusal.RateLimited && !waited:
			waited = true // The next request waits for a brief pause, and fails during a longer one.
		case count > 1 && mayBeTooLarge(refusal):
			size = half
			guessed = true
		default:
			return err
		}
	}
	if guessed {
		// Only now is it clear that no single call caused the refusal.
		c.keepSize(size, guessedLimitLife)
	}
	return nil
}

func blamesBatch(reason string) bool { return strings.Contains(strings.ToLower(reason), "batch") }

func mayBeTooLarge(r *outside.Refusal) bool {
	switch r.Status {
	case http.StatusOK, http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return !r.RateLimited
	}
	return false
}

func (c *Client) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.limitUntil) {
		return c.limit
	}
	return maxBatch
}

func (c *Client) keepSize(size int, life time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = size
	c.limitUntil = time.Now().Add(life)
}
