package pqchain

import (
	"context"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// A request reaches the beacon state in three steps, and only after the last can it be called
// ignored. It waits in the contract's queue, which no block before Heze empties. A block then takes
// it out, with at most 1,023 others. And the beacon block after that one processes it (EIP-7732),
// so a state says by its latest_block_hash, and not by its slot, which requests it has.

// maxPerBlock is MAX_VALIDATOR_PQ_REGISTRATION_REQUESTS_PER_BLOCK.
const maxPerBlock = 1024

// dequeuedBy returns how many requests have left the queue by the end of a block.
func (x *logIndex) dequeuedBy(last, firstHezeBlock uint64, perBlock int) (count int) {
	for block := firstHezeBlock; count < len(x.marks); block++ {
		block = max(block, x.marks[count].block)
		if block > last {
			break
		}
		count = min(count+perBlock, x.countBefore(block+1))
	}
	return count
}

// progress has two numbers of requests from the start of the contract's logs.
type progress struct {
	// finalized have left the queue in blocks that the execution client calls final.
	finalized int
	// processed were accepted or ignored in the beacon state that was read last.
	processed int
}

// readProgress returns zeros for what it cannot know.
func (r *reader) readProgress(ctx context.Context) (p progress, err error) {
	e := r.execution
	if e == nil || e.counted == nil || !r.finality.hasRegistrations {
		return p, nil
	}
	first := r.firstHezeBlock
	if first == 0 {
		first, err = firstBlockAt(ctx, e.client, r.finality.hezeSeconds, uint64(e.status.Head.Number))
		if err != nil {
			return p, err
		}
	}
	if e.status.IsFinal(first) {
		r.firstHezeBlock = first
	}
	if e.status.HasFinal {
		p.finalized = e.counted.dequeuedBy(e.status.Final, first, r.finality.perBlock)
	}
	if r.state == nil || r.state.LatestBlockHash == (beaconapi.Bytes32{}) {
		return p, nil
	}
	if r.state.latestBlock == nil {
		r.state.latestBlock, err = findBlock(ctx, e.client, common.Hash(r.state.LatestBlockHash))
		if err != nil {
			return p, err
		}
	}
	// A later request in a block whose logs are unread could explain any difference.
	if latest := uint64(r.state.latestBlock.Number); latest < e.counted.next {
		p.processed = e.counted.dequeuedBy(latest, first, r.finality.perBlock)
	}
	return p, nil
}

func findBlock(ctx context.Context, c *chain.Client, hash common.Hash) (*chain.Block, error) {
	var block *chain.Block
	err := c.All(ctx, rpc.BatchElem{Method: "eth_getBlockByHash", Args: []any{hash, false}, Result: &block})
	isOnChain := false
	if err == nil && block != nil {
		isOnChain, err = isCanonical(ctx, c, uint64(block.Number), hash)
	}
	if err != nil {
		return nil, err
	}
	if !isOnChain {
		return nil, fmt.Errorf("the chain of execution client %s lacks block %s, which the beacon node has finalized: "+
			"wait until it has synced, or correct --execution-rpc or --beacon-api", c.URL, hash)
	}
	return block, nil
}
