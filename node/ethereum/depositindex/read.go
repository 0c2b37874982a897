package depositindex

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// recentCheckpoints is how many of the newest checkpoints are always kept. They are used to find
// where a reorg began.
const recentCheckpoints = 128

// ReadTo updates the index up to the head block of status, with a limited number of requests. It
// reports whether the index has all events up to that block. A concurrent update may have added
// later events.
func (x *Index) ReadTo(
	ctx context.Context, c *chain.Client, status chain.Status, history chain.History, requests int,
) (complete bool, err error) {
	defer func() { x.recordResult(status, err) }()
	id := chainIdentity{
		chainID:  x.cfg.Network.ChainID,
		genesis:  status.Genesis.Hash,
		contract: x.cfg.Network.DepositContract,
	}
	if err := x.openFor(id); err != nil {
		return false, err
	}
	if err := x.skipHistory(ctx, c, status); err != nil {
		return false, err
	}
	final, err := x.rewind(ctx, c, status, history)
	if err != nil {
		return false, err
	}
	for n := 0; ; n++ {
		q := x.nextQuery(c.URL, uint64(status.Head.Number), final)
		if q == nil {
			return x.includes(ctx, c, status.Head)
		}
		if n == requests {
			return false, nil
		}
		if err := x.readRange(ctx, c, q); err != nil {
			return false, err
		}
		if !q.refused {
			if err := x.storeResponse(c.URL, q); err != nil {
				return false, err
			}
		}
	}
}

// includes reports whether the index has all events up to block b. That is the case if b is the
// newest checkpoint, or an earlier block of the same chain.
func (x *Index) includes(ctx context.Context, c *chain.Client, b *chain.Block) (bool, error) {
	x.mu.Lock()
	last := x.lastCheckpoint()
	if !last.counted && len(x.checkpoints) > 0 {
		// Nothing proves that the newest checkpoint has all events. Only a checkpoint at the head
		// of the chain is compared with the contract's deposit count, and this one was not at the
		// head when it was written. Drop it, so that the next update reads its blocks again.
		err := x.keepCheckpoints(len(x.checkpoints) - 1)
		x.mu.Unlock()
		return false, x.toReason(err)
	}
	x.mu.Unlock()
	if last.is(b) {
		return true, nil
	}
	var before, onChain, after *chain.Block
	calls := []rpc.BatchElem{
		chain.GetBlock(last.number, &before),
		chain.GetBlock(uint64(b.Number), &onChain),
		chain.GetBlock(last.number, &after),
	}
	if err := c.All(ctx, calls...); err != nil {
		return false, err
	}
	if !last.is(before) || onChain == nil || onChain.Hash != b.Hash || !last.is(after) {
		return false, waiting.For(waiting.IndexingEvents, "block %d was reorganized during indexing", uint64(b.Number))
	}
	return true, nil
}

// eventQuery is a request for the events of a range of blocks, and its response.
type eventQuery struct {
	version  uint64
	from, to uint64
	last     checkpoint // last is the checkpoint that the range continues.
	// isHead is set if the range ends at the head. The deposit count at the head is then requested
	// too.
	isHead  bool
	isFirst bool // isFirst is set if the deposit count before the start block is requested too.
	final   *chain.Block

	refused       bool // refused is set if the client rejected the range, which may be too large.
	before, after *chain.Block
	logs          chain.Logs
	count, base   *countResult
}

// nextQuery returns the next request, or nil if the index has reached the head.
func (x *Index) nextQuery(client string, head uint64, final *chain.Block) *eventQuery {
	x.mu.Lock()
	defer x.mu.Unlock()
	from := x.nextBlock()
	if created := x.cfg.Network.DepositContractBlock; created <= head {
		from = max(from, created)
	}
	if from > head {
		return nil
	}
	q := &eventQuery{version: x.version, from: from, to: min(head, from+x.rangeSizerOf(client).blocks-1), final: final}
	q.isFirst = len(x.checkpoints) == 0 && x.startBlock() > 0
	q.isHead = q.to == head
	q.last = x.lastCheckpoint()
	return q
}

// readRange reads one range of blocks. It reads the last block's header before and after the
// events, to detect a reorg. The caller can have read the first of these.
func (x *Index) readRange(ctx context.Context, c *chain.Client, q *eventQuery) error {
	contract := common.Address(x.cfg.Network.DepositContract)
	var calls []rpc.BatchElem
	if q.before == nil {
		calls = append(calls, chain.GetBlock(q.to, &q.before))
	}
	calls = append(calls, x.getEvents(q.from, q.to, &q.logs))
	if q.isHead {
		q.count = &countResult{}
		calls = append(calls, chain.CountDeposits(contract, q.to, &q.count.output))
	}
	if q.isFirst {
		q.base = &countResult{}
		calls = append(calls, chain.CountDeposits(contract, q.from-1, &q.base.output))
	}
	calls = append(calls, chain.GetBlock(q.to, &q.after))
	if err := c.Batch(ctx, calls); err != nil {
		// Request fewer blocks next time, because the response may have been too large.
		x.shrinkRange(c.URL, q)
		return err
	}
	var err error
	for _, call := range calls {
		switch {
		case q.count != nil && call.Result == &q.count.output:
			q.count.err = call.Error
		case q.base != nil && call.Result == &q.base.output:
			q.base.err = call.Error
		default:
			err = errors.Join(err, call.Error)
		}
	}
	if err == nil && q.before == nil && !q.isHead {
		err = errNoBlock
	}
	q.refused = err != nil
	if q.refused && (chain.IsPruned(err) || !x.shrinkRange(c.URL, q)) {
		return waiting.For(waiting.EventsIncomplete,
			"execution client %s does not return the DepositEvents of block %d: "+
				"%v: use a client that keeps all logs of the deposit contract%s",
			c.URL, q.from, err, x.beaconHint())
	}
	return nil
}

var errNoBlock = errors.New("it does not have the block")

func (x *Index) beaconHint() string {
	if x.cfg.Beacon != nil {
		return ""
	}
	return ", or set --beacon-api"
}

func (x *Index) getEvents(from, to uint64, logs *chain.Logs) rpc.BatchElem {
	return rpc.BatchElem{Method: "eth_getLogs", Result: logs, Args: []any{map[string]any{
		"fromBlock": hexutil.Uint64(from), "toBlock": hexutil.Uint64(to),
		"address": common.Address(x.cfg.Network.DepositContract), "topics": []common.Hash{chain.DepositTopic},
	}}}
}

// shrinkRange reduces the number of blocks per request. It returns false if the request was already
// for a single block.
func (x *Index) shrinkRange(client string, q *eventQuery) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.rangeSizerOf(client).refused(q.to - q.from + 1)
	return q.to > q.from
}

// storeResponse stores the events that an execution client returned for a range of blocks. If no
// event is missing, it also stores a checkpoint, which marks the range as indexed. It ignores the
// response if the index has changed since the request.
func (x *Index) storeResponse(url string, q *eventQuery) error {
	if q.before == nil || q.after == nil || q.before.Hash != q.after.Hash {
		return waiting.For(waiting.IndexingEvents, "block %d was reorganized during indexing", q.to)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.version != q.version {
		return nil
	}
	if q.base != nil {
		x.base, x.baseErr = q.base.count()
	}
	events, next, gap := x.decodeEvents(url, q)
	if gap == nil && q.count != nil {
		var err error
		gap, err = x.compareCount(url, q, next)
		if err != nil {
			return err
		}
	}
	if gap != nil {
		// An event is missing, so no checkpoint is written. The events that did arrive are valid
		// and are stored.
		err := x.write(func(c *writeTx) error { return putEvents(c, events) }, func() { x.noteAdded(events) })
		return errors.Join(x.toReason(err), x.recordGap(url, gap))
	}
	to := checkpoint{number: q.to, hash: q.before.Hash, next: next, counted: q.count != nil}
	x.rangeSizerOf(url).accepted(len(events))
	return x.toReason(x.advance(q.final, to, events))
}

// advance stores events and their checkpoint in one transaction.
func (x *Index) advance(finalNow *chain.Block, to checkpoint, events []Event) error {
	checkpoints, dropped := dropOldCheckpoints(append(slices.Clone(x.checkpoints), to))
	final := x.final
	if f := finalNow; f != nil && (final == nil || uint64(f.Number) > final.number) {
		final = &checkpoint{number: uint64(f.Number), hash: f.Hash}
	}
	return x.write(func(c *writeTx) error {
		for _, old := range dropped {
			if err := c.delete(bucketBlocks, encodeUint64(old.number)); err != nil {
				return err
			}
		}
		errs := []error{putEvents(c, events)}
		if len(x.checkpoints) == 0 {
			errs = append(errs, c.set(bucketAbout, rowBase, encodeUint64(x.base)))
		}
		if final != x.final {
			key, value := final.row()
			errs = append(errs, c.set(bucketAbout, rowFinal, append(key, value...)))
		}
		key, value := to.row()
		return errors.Join(append(errs, c.set(bucketBlocks, key, value))...)
	}, func() {
		x.checkpoints = checkpoints
		x.final = final
		x.noteAdded(events)
		if to.counted {
			x.gap = nil
			x.gapSince = time.Time{}
		}
	})
}

func putEvents(c *writeTx, events []Event) error {
	for _, event := range events {
		key, value := event.row()
		if err := c.set(bucketEvents, key, value); err != nil {
			return err
		}
	}
	return nil
}
