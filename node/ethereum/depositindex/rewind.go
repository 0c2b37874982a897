package depositindex

import (
	"context"
	"fmt"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// rewind drops the checkpoints that a reorg has removed from the chain, and returns the newest
// final block. If even a final block is missing, the client is on a different chain, and rewind
// calls handleOtherChain.
func (x *Index) rewind(
	ctx context.Context, c *chain.Client, status chain.Status, history chain.History,
) (final *chain.Block, err error) {
	for {
		x.mu.Lock()
		last := x.newestUpTo(uint64(status.Head.Number))
		version := x.version
		known := x.final
		x.mu.Unlock()
		var lastNow, knownNow *chain.Block
		var calls []rpc.BatchElem
		if status.HasFinal && final == nil {
			calls = append(calls, chain.GetBlock(status.Final, &final))
		}
		if known != nil {
			calls = append(calls, chain.GetBlock(known.number, &knownNow))
		}
		if last != nil {
			calls = append(calls, chain.GetBlock(last.number, &lastNow))
		}
		if err := c.All(ctx, calls...); err != nil {
			return nil, err
		}
		if known != nil && !known.is(knownNow) {
			if err := x.handleOtherChain(c, version, *known, knownNow, status, history); err != nil {
				return nil, err
			}
			continue
		}
		done, err := x.dropAfter(version, last, lastNow, c.URL, status)
		if done || err != nil {
			return final, err
		}
	}
}

// newestUpTo returns the newest checkpoint whose block number is at most head, or nil if there is
// none.
func (x *Index) newestUpTo(head uint64) *checkpoint {
	for i := len(x.checkpoints) - 1; i >= 0; i-- {
		if x.checkpoints[i].number <= head {
			return &x.checkpoints[i]
		}
	}
	return nil
}

// dropAfter performs one step of rewinding the index after a reorg. It drops all checkpoints that
// are newer than last. It also drops last itself if last does not match onChain, which is the
// chain's current block at that height. done is true if there was nothing to drop.
func (x *Index) dropAfter(
	version uint64, last *checkpoint, onChain *chain.Block, url string, status chain.Status,
) (done bool, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.version != version {
		return false, nil
	}
	kept := 0
	for last != nil && kept < len(x.checkpoints) && x.checkpoints[kept].number <= last.number {
		kept++
	}
	if kept > 0 && !last.is(onChain) {
		return false, x.toReason(x.keepCheckpoints(kept - 1))
	}
	if kept == len(x.checkpoints) {
		return true, nil
	}
	if beyond := x.lastCheckpoint().number; beyond-uint64(status.Head.Number) > recentCheckpoints {
		return false, waiting.For(waiting.ChainBehind,
			"execution client %s is at block %d, but the deposit index is at block %d: "+
				"wait until the client has synced; if its chain was reset, use another client",
			url, uint64(status.Head.Number), beyond)
	}
	return false, x.toReason(x.keepCheckpoints(kept))
}

// keepCheckpoints keeps the given number of oldest checkpoints and drops the rest.
func (x *Index) keepCheckpoints(kept int) error {
	return x.write(func(c *writeTx) error {
		for _, old := range x.checkpoints[kept:] {
			if err := c.delete(bucketBlocks, encodeUint64(old.number)); err != nil {
				return err
			}
		}
		return nil
	}, func() { x.checkpoints = x.checkpoints[:kept:kept] })
}

// handleOtherChain resolves a conflict: the index has recorded a block (known) as final, but the
// execution client's chain does not contain that block. The replicated state decides which side is
// wrong.
//
// The index is rebuilt from scratch if the state has no record of the chain, or if the state and
// the client agree on a final block at the same height or above. Otherwise the client's chain was
// reset, and the returned error tells the caller to wait.
func (x *Index) handleOtherChain(
	c *chain.Client, version uint64, known checkpoint, onChain *chain.Block, status chain.Status, history chain.History,
) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.version != version {
		return nil
	}
	if onChain == nil && uint64(status.Head.Number) >= known.number {
		return c.MissingBlock(known.number)
	}
	otherBlockIsConfirmed := history.Confirmed >= known.number && onChain != nil
	if !history.Known || otherBlockIsConfirmed {
		x.log.Warn("finalized history changed: rebuilding deposit index",
			"file", x.path, "client", c.Host, "block", known.number, "was", known.hash)
		return x.toReason(x.restart())
	}
	text := fmt.Sprintf("block %d, which was final with hash %s", known.number, known.hash)
	if onChain == nil {
		return chain.MissingFinalBlock(c.URL, status, text)
	}
	return waiting.For(waiting.ChainReset,
		"the chain of execution client %s does not contain %s: the chain was reset, or it is another one: "+
			"correct --execution-rpc; if the former client was wrong, stop this node and delete %s",
		c.URL, text, x.path)
}
