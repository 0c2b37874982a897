package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"
)

const (
	// mostBlocks bounds the range of one request, and so the size of its answer.
	mostBlocks = 10_000
	// growAfter is the number of successes after a failure before the range grows again. So a fixed
	// limit costs one failure in that many requests.
	growAfter = 16
)

// blockRange is the number of blocks that the execution client accepts in one request.
type blockRange struct {
	blocks uint64
	hold   int // successes until it grows
}

func (b *blockRange) failed(blocks uint64) {
	b.blocks = max(1, blocks/2)
	b.hold = growAfter
}

func (b *blockRange) succeeded() {
	b.hold = max(0, b.hold-1)
	if b.hold == 0 {
		b.blocks = min(2*b.blocks, mostBlocks)
	}
}

// nextLogs returns the DepositEvents of as many of these blocks as the client accepts, and the last
// of those. Providers refuse large ranges by JSON-RPC errors, HTTP errors and timeouts.
func (r *reader) nextLogs(ctx context.Context, from, to uint64) (logs []*types.Log, last uint64, err error) {
	for attempt := 0; ; {
		last = min(to, from+r.step.blocks-1)
		logs, err = r.logs(ctx, from, last)
		if err == nil {
			r.step.succeeded()
			return logs, last, nil
		}
		kind := failureOf(err)
		if kind == pruned {
			return nil, 0, err
		}
		if kind != limited {
			r.step.failed(last - from + 1)
		}
		if kind == refused && last > from {
			continue
		}
		attempt++
		if err := r.backOff(ctx, attempt, err); err != nil {
			return nil, 0, err
		}
	}
}

func (r *reader) logs(ctx context.Context, from, to uint64) ([]*types.Log, error) {
	var logs []*types.Log
	err := r.callOnce(ctx, rpc.BatchElem{Method: "eth_getLogs", Result: &logs, Args: []any{map[string]any{
		"fromBlock": hexutil.Uint64(from), "toBlock": hexutil.Uint64(to),
		"address": r.contract, "topics": []common.Hash{depositTopic},
	}}})
	if err == nil && slices.Contains(logs, nil) {
		err = fmt.Errorf("%w at %s: null instead of a log", ErrChain, r.host)
	}
	if err != nil {
		return nil, fmt.Errorf("read DepositEvents of blocks %d to %d: %w", from, to, err)
	}
	slices.SortFunc(logs, func(a, b *types.Log) int {
		return cmp.Or(cmp.Compare(a.BlockNumber, b.BlockNumber), cmp.Compare(a.Index, b.Index))
	})
	return logs, nil
}

// skipPruned continues at the first block that the client still has. Whether the skipped blocks had
// deposits shows in the index of the next event, or in the contract's count.
func (r *reader) skipPruned(ctx context.Context, s *span, head uint64) error {
	first := s.from + 1
	end := head + 1
	for first < end {
		middle := first + (end-first)/2
		// A whole range, since reth reports only pruned blocks that had events.
		switch _, _, err := r.nextLogs(ctx, middle, head); {
		case err == nil:
			end = middle
		case failureOf(err) == pruned:
			first = middle + 1
		default:
			return err
		}
	}
	s.from = first
	s.skipped = first
	if s.next == 0 && r.unproven != "" { // no index to compare with
		return r.missing(s, "the start block is older")
	}
	return nil
}

// missing returns the error for DepositEvents that the client did not return.
func (r *reader) missing(s *span, detail string) error {
	if s.skipped > 0 {
		return fmt.Errorf("%w at %s %w before block %d: %s", ErrChain, r.host, ErrPruned, s.skipped, detail)
	}
	return fmt.Errorf("%w at %s %w: %s; it may have pruned its history: use one that keeps all receipts", ErrChain, r.host, errHides, detail)
}
