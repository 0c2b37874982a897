package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// attempts is the maximum number of attempts for one request. With the default pause they take
	// two minutes.
	attempts       = 8
	requestTimeout = 2 * time.Minute
	// maxResponse limits a response in bytes. After a longer one, fewer blocks are requested.
	maxResponse = 256 << 20
	// codePruned is the JSON-RPC error code for expired history (EIP-4444).
	codePruned = 4444
)

// prunedText matches the errors of Nethermind and Erigon versions that do not use codePruned.
var prunedText = regexp.MustCompile(`(?i)prun(ed|ing)|(receipts?|data before).* (not |un)available`)

// failureKind is the kind of a request's error.
type failureKind int

const (
	refused failureKind = iota // refused means that the same request would fail again.
	broken                     // broken means that there was no response, or a server error.
	limited                    // limited means that the provider's rate limit was reached.
	pruned
)

func failureOf(err error) failureKind {
	if answer, ok := errors.AsType[rpc.Error](err); ok {
		if answer.ErrorCode() == codePruned || prunedText.MatchString(answer.Error()) {
			return pruned
		}
		return refused
	}
	switch refusal, answered := errors.AsType[*outside.Refusal](err); {
	case !answered:
		return broken
	case refusal.Pause > 0:
		return limited
	case refusal.Status == http.StatusOK, refusal.Status == http.StatusRequestTimeout,
		refusal.Status >= http.StatusInternalServerError:
		return broken
	}
	return refused
}

// call sends a batch, in which each call must succeed, and repeats it after temporary errors.
func (e *endpoint) call(ctx context.Context, calls ...rpc.BatchElem) error {
	for attempt := 1; ; attempt++ {
		err := e.callOnce(ctx, calls...)
		if err == nil {
			return nil
		}
		if kind := failureOf(err); kind == refused || kind == pruned || !e.reached {
			return err
		}
		if err := e.backOff(ctx, attempt, err); err != nil {
			return err
		}
	}
}

// backOff waits before the next attempt. It returns an error if no attempt is left or ctx has
// ended.
func (e *endpoint) backOff(ctx context.Context, attempt int, cause error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w at %s: %w", ErrChain, e.host, ctx.Err())
	}
	if attempt >= attempts {
		return fmt.Errorf("%w (%d attempts)", cause, attempt)
	}
	if e.retrying != nil {
		e.retrying(cause)
	}
	pause := sleep.PauseAfter(attempt, cmp.Or(e.pause, time.Second), requestTimeout)
	if refusal, ok := errors.AsType[*outside.Refusal](cause); ok {
		pause = max(pause, refusal.Pause)
	}
	if err := sleep.For(ctx, pause); err != nil {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return nil
}
