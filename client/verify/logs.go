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
	// maxBlocks is the maximum number of blocks in one request, which limits the size of the
	// response.
	maxBlocks = 10_000
	// growAfter is how many requests must succeed after a failure before the block range grows
	// again. So with a provider that has a fixed limit, only about one in growAfter requests fails.
	growAfter = 16
)

// blockRange is the number of blocks that the execution client accepts in one request.
type blockRange struct {
	blocks uint64
	hold   int // hold is the number of successful requests until blocks may grow again.
}

func (b *blockRange) failed(blocks uint64) {
	b.blocks = max(1, blocks/2)
	b.hold = growAfter
}

func (b *blockRange) succeeded() {
	b.hold = max(0, b.hold-1)
	if b.hold == 0 {
		b.blocks = min(2*b.blocks, maxBlocks)
	}
}

// nextLogs reads DepositEvents from the start of a block range, covering as many blocks as the
// execution client accepts in one request. It also returns the number of the last block that it
// read. Providers refuse large ranges with JSON-RPC errors, HTTP errors or timeouts.
func (r *chainReader) nextLogs(ctx context.Context, from, to uint64) (logs []*types.Log, last uint64, err error) {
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

func (r *chainReader) logs(ctx context.Context, from, to uint64) ([]*types.Log, error) {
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

// skipPruned advances s to the first block that the execution client has not pruned, using a binary
// search. If the skipped blocks had deposits, later checks report them as missing: the event
// indexes have a gap, or the contract's count is higher.
func (r *chainReader) skipPruned(ctx context.Context, s *span, head uint64) error {
	first := s.from + 1
	end := head + 1
	for first < end {
		middle := first + (end-first)/2
		// Request a whole range instead of one block, because reth reports pruning only if a pruned
		// block had events.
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
	if s.next == 0 && r.unproven != "" {
		// Skipped deposits normally show up later as a gap in the event indexes. Here the number of
		// deposits before the start block is unknown, so such a gap could not be detected. Fail now
		// instead.
		return r.missingEventsError(s, "the start block is even older")
	}
	return nil
}

// missingEventsError returns the error for DepositEvents that the client did not return.
func (r *chainReader) missingEventsError(s *span, detail string) error {
	if s.skipped > 0 {
		return fmt.Errorf("%w at %s %w before block %d: %s", ErrChain, r.host, ErrPruned, s.skipped, detail)
	}
	return fmt.Errorf("%w at %s %w: %s; it may have pruned its history: use one that keeps all receipts",
		ErrChain, r.host, errEventsMissing, detail)
}
