// Package jsonrpc sends JSON-RPC calls to an outside service, in batches of a size that the service
// accepts.
//
// It uses the call type of go-ethereum, but not its client. That client drops the reason when a
// whole batch is refused, and does not show Retry-After.
package jsonrpc

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/outside"
)

// Client calls one service. It is safe for concurrent use.
type Client struct {
	Service *outside.Service
	// Timeout limits each HTTP request, and MaxResponse the bytes of its response. Both are
	// required.
	Timeout     time.Duration
	MaxResponse int64

	batchSize
}

// Batch makes the calls, and stores each result or error in its element. If Batch returns nil, the
// service has answered every call. A rate limit error does not count as an answer to a call.
//
// The calls can be spread over several requests, which are sent in order, one at a time. A refused
// request is repeated in halves, down to single calls without a batch. So all calls must be safe to
// repeat.
func (c *Client) Batch(ctx context.Context, calls []rpc.BatchElem) error {
	size := c.size()
	guessed := false
	waited := false
	for len(calls) > 0 {
		count := min(size, len(calls))
		err := c.request(ctx, calls[:count], size > 1)
		if err == nil {
			c.noteAnswered(count)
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
		case refusal.RateLimited && c.noteRateLimited(count):
			size = half
			c.keepSize(size, guessedLimitLife)
		case refusal.RateLimited && !waited:
			// The next request waits for a brief pause, and fails during a longer one.
			waited = true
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
