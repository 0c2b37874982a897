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

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// attempts is the maximum number of attempts for one request. With the default pause they take two minutes.
	attempts       = 8
	requestTimeout = 2 * time.Minute
	// codePruned is the JSON-RPC error code for expired history (EIP-4444).
	codePruned = 4444
)

var (
	// prunedText matches the errors of Nethermind and Erigon versions that do not use codePruned.
	prunedText  = regexp.MustCompile(`(?i)prun(ed|ing)|(receipts?|data before).* (not |un)available`)
	limitedText = regexp.MustCompile(`(?i)rate.?limit|request rate|too many requests`)
)

// statusError is an HTTP error status. It omits the response body, which may contain the URL.
type statusError int

func (s statusError) Error() string {
	return fmt.Sprintf("HTTP status %d %s", int(s), http.StatusText(int(s)))
}

// failure is the kind of a request's error.
type failure int

const (
	refused failure = iota // refused means that the same request would fail again.
	broken                 // broken means that there was no response, or a server error.
	limited                // limited means that the provider's rate limit was reached.
	pruned
)

func failureOf(err error) failure {
	if answer, ok := errors.AsType[rpc.Error](err); ok {
		switch {
		case answer.ErrorCode() == codePruned, prunedText.MatchString(answer.Error()):
			return pruned
		case answer.ErrorCode() == http.StatusTooManyRequests, limitedText.MatchString(answer.Error()):
			return limited
		}
		return refused
	}
	switch status, ok := errors.AsType[statusError](err); {
	case status == http.StatusTooManyRequests:
		return limited
	case ok && status < http.StatusInternalServerError && status != http.StatusRequestTimeout:
		return refused
	}
	return broken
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

// backOff waits before the next attempt. It returns an error if no attempt is left or ctx has ended.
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
	if err := sleep.For(ctx, cmp.Or(e.pause, time.Second)<<(attempt-1)); err != nil {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return nil
}
