package depositindex

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// anchorRetry is the time between attempts to skip old blocks by relying on the beacon state
	// (see Index.Anchor). The delay applies only if the index can continue by reading events in the
	// meantime.
	anchorRetry = 5 * time.Minute
	// lookBack is how many blocks countAt searches for the most recent event.
	lookBack = 500
)

// Anchor returns the block up to which deposits are looked up in the beacon state instead of in
// events. It returns 0 if the index does not use the beacon state. Once the anchor is set, it never
// returns to 0.
func (x *Index) Anchor() uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.anchor
}

// startBlock returns the first block to index.
func (x *Index) startBlock() uint64 {
	if x.anchor > 0 {
		return x.anchor + 1
	}
	return x.cfg.StartBlock
}

func (x *Index) wasComplete() bool {
	return slices.ContainsFunc(x.checkpoints, func(c checkpoint) bool { return c.counted })
}

// needsAnchor reports whether the index should skip ahead and rely on the beacon state for the
// events that it lacks. An index that has all events and keeps up with the chain does not need a
// beacon node.
func (x *Index) needsAnchor(status chain.Status) (needs, wasComplete bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	stuck := x.failure != nil && x.failure.Code == waiting.EventsIncomplete && status.IsFinal(x.nextBlock())
	wasComplete = x.wasComplete()
	lacksAnchor := x.anchor == 0 && x.base > 0
	needs = !wasComplete || stuck || status.MayBePruned(x.nextBlock()) || lacksAnchor
	return needs && !x.cfg.Now().Before(x.anchorAfter), wasComplete
}

// skipHistory makes the index start right after the block that the beacon node has finalized, so
// that older blocks need not be read. That block becomes the anchor (see [Index.Anchor]).
// skipHistory does this only if needsAnchor returns true and the beacon state has all deposits.
func (x *Index) skipHistory(ctx context.Context, c *chain.Client, status chain.Status) error {
	if x.cfg.Beacon == nil {
		return nil
	}
	x.beaconMu.Lock()
	defer x.beaconMu.Unlock()
	needs, wasComplete := x.needsAnchor(status)
	if !needs {
		return nil
	}
	err := x.moveAnchor(ctx, c, status)
	if !wasComplete && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	x.anchorAfter = x.cfg.Now().Add(anchorRetry)
	if err != nil {
		x.log.Warn("cannot use beacon state: reading deposit events instead", "reason", err)
	}
	return nil
}

func (x *Index) moveAnchor(ctx context.Context, c *chain.Client, status chain.Status) error {
	state, err := x.readBeaconState(ctx, c, 0)
	if err != nil {
		return err
	}
	at, err := x.countAt(ctx, c, state.block)
	if err != nil {
		// The index must start from a block whose deposit count is known. That count is unavailable
		// for the finalized block, so start from the chain's head instead. Lookups in the beacon
		// state must then wait until this head block is finalized.
		at, err = x.countAt(ctx, c, status.Head)
		if err != nil {
			return err
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.beacon = state
	x.anchor = at.number
	if err := x.restart(); err != nil {
		return x.toReason(errors.Join(err, x.discard()))
	}
	x.base = at.next
	x.log.Info("reading earlier deposits from the beacon state", "block", at.number, "pending", len(state.pending))
	return x.toReason(x.advance(nil, at, nil))
}

// countAt returns a checkpoint with the number of deposits up to block b. It first asks the
// contract. That can fail, because execution clients keep the state of only a few blocks. In that
// case, countAt derives the number from the index of the most recent event. If the client has
// omitted events, the number is too low, and the next event or the contract's count reveals the
// gap.
func (x *Index) countAt(ctx context.Context, c *chain.Client, b *chain.Block) (checkpoint, error) {
	at := checkpoint{number: uint64(b.Number), hash: b.Hash, counted: true}
	contract := x.cfg.Network.DepositContract
	var count countResult
	var err error
	count.err = c.All(ctx, chain.CountDeposits(contract, at.number, &count.output))
	at.next, err = count.count()
	if err == nil {
		return at, nil
	}
	var logs chain.Logs
	from := at.number - min(at.number, lookBack-1)
	if err := c.Batch(ctx, []rpc.BatchElem{x.getEvents(from, at.number, &logs)}); err != nil {
		return at, err
	}
	for _, log := range logs {
		if event, invalid := chain.ParseDepositEvent(log, contract); invalid == nil && log.BlockNumber <= at.number {
			at.next = max(at.next, event.Index+1)
			err = nil
		}
	}
	return at, err
}
