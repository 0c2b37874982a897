package pqchain

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
)

const (
	// These are numbers of blocks in one request for logs.
	firstBlocks = 1_000
	maxBlocks   = 10_000
	// After growAfter responses with fewer than fewLogs logs, a request covers twice as many
	// blocks.
	growAfter = 4
	fewLogs   = 2_000
)

// rangeReader reads a contract's logs in ranges that the execution client accepts.
type rangeReader struct {
	address  common.Address
	blocks   uint64
	accepted int
}

// read returns the requests from the block first up to, but without, the block next. That is after
// first, and at most one after last.
func (g *rangeReader) read(
	ctx context.Context, c *chain.Client, first, last uint64,
) (requests []request, next uint64, err error) {
	for hasFailed := false; ; {
		next = min(last+1, first+g.blocks)
		var logs chain.Logs
		calls := []rpc.BatchElem{{Method: "eth_getLogs", Result: &logs, Args: []any{map[string]any{
			"address": g.address, "fromBlock": hexutil.Uint64(first), "toBlock": hexutil.Uint64(next - 1),
		}}}}
		err = c.Batch(ctx, calls)
		if err == nil && calls[0].Error == nil {
			g.grow(len(logs))
			requests, err = g.parse(logs, first, next)
			if err != nil {
				err = fmt.Errorf("execution client %s: %w", c.URL, err)
			}
			return requests, next, err
		}
		// A response that is too long or too slow fails like a lost connection, and so does a refusal
		// with an HTTP status. One more attempt gets back below a limit that grow has just crossed.
		canShrink := next-first > 1
		if canShrink {
			g.blocks, g.accepted = (next-first)/2, 0
		}
		if err != nil && (hasFailed || !canShrink) {
			return nil, 0, err
		}
		hasFailed = hasFailed || err != nil
		if !canShrink {
			return nil, 0, fmt.Errorf("execution client %s refuses the logs of block %d: %w",
				c.URL, first, calls[0].Error)
		}
	}
}

func (g *rangeReader) grow(logs int) {
	g.accepted++
	if logs >= fewLogs {
		g.accepted = 0
	}
	if g.accepted == growAfter {
		g.blocks, g.accepted = min(2*g.blocks, maxBlocks), 0
	}
}

func (g *rangeReader) parse(logs chain.Logs, first, next uint64) ([]request, error) {
	if logs == nil {
		return nil, fmt.Errorf("the response for the logs from block %d on has no list", first)
	}
	slices.SortStableFunc(logs, func(a, b *types.Log) int {
		return cmp.Or(cmp.Compare(a.BlockNumber, b.BlockNumber), cmp.Compare(a.Index, b.Index))
	})
	requests := make([]request, len(logs))
	for i, log := range logs {
		if log.Removed || log.Address != g.address || log.BlockNumber < first || log.BlockNumber >= next {
			return nil, fmt.Errorf("the log of transaction %s is not one of those that were requested", log.TxHash)
		}
		if len(log.Data) != recordLength || len(log.Topics) > 0 {
			return nil, fmt.Errorf("the log of transaction %s is no request of EIP-8483, so %s is another contract: "+
				"correct --pq-contract, or upgrade Keysteward", log.TxHash, g.address)
		}
		requests[i] = parseRecord(log.Data)
		requests[i].block, requests[i].tx = log.BlockNumber, log.TxHash
	}
	return requests, nil
}

func isCanonical(ctx context.Context, c *chain.Client, number uint64, hash common.Hash) (bool, error) {
	var block *chain.Block
	err := c.All(ctx, chain.GetBlock(number, &block))
	return block != nil && block.Hash == hash, err
}

// firstBlockAt returns the first block after genesis that the client still has, and whose time in
// Unix seconds is not earlier than the given one. If there is none, it returns head + 1.
func firstBlockAt(ctx context.Context, c *chain.Client, seconds, head uint64) (uint64, error) {
	low, high := uint64(1), head+1
	for low < high {
		middle := low + (high-low)/2
		var block *chain.Block
		if err := c.AllButPruned(ctx, chain.GetBlock(middle, &block)); err != nil {
			return 0, err
		}
		if block != nil && uint64(block.Time) >= seconds {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low, nil
}
