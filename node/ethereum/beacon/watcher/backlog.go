package watcher

import (
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

const (
	// inclusionEpochs is the number of epochs from the start of an epoch until its attestations can
	// no longer be included.
	inclusionEpochs = 2
	// maxAttempts is how many times the watcher tries to read an epoch before it continues without
	// the missing data.
	maxAttempts = 3
)

// catchUp evaluates the epochs that were missed during an outage, until it is close to the chain's
// head. It reads them one at a time, so that few blocks are in memory however long the outage was.
func (w *Watcher) catchUp(ctx context.Context, c *beaconapi.Client, s keystate.Session, head beaconapi.Header) error {
	present := head.Slot / w.clock.PerEpoch
	w.next = max(w.next, max(present, duty.MaxBacklog)-duty.MaxBacklog)
	for w.next+inclusionEpochs+1 < present {
		h, exists, err := w.firstBlockOf(ctx, c, w.next+inclusionEpochs)
		if err == nil && exists {
			err = w.extendWindow(ctx, c, h)
		}
		switch {
		case err != nil && w.shouldRetry(ctx):
			return err
		case err != nil || !exists:
			w.skipHalf(present, err)
		default:
			if err := w.evaluateNext(ctx, c, s, present); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *Watcher) firstBlockOf(
	ctx context.Context, c *beaconapi.Client, epoch uint64,
) (h beaconapi.Header, exists bool, err error) {
	for i := range w.clock.PerEpoch {
		h, exists, err = c.HeaderAt(ctx, epoch*w.clock.PerEpoch+i)
		if exists || err != nil {
			break
		}
	}
	return h, exists, err
}

// evaluateAll evaluates every remaining epoch whose attestations are complete: the watcher has read
// all blocks that can include them.
func (w *Watcher) evaluateAll(ctx context.Context, c *beaconapi.Client, s keystate.Session) error {
	present := w.chain.tip().Slot / w.clock.PerEpoch
	for w.next+inclusionEpochs <= present {
		if err := w.evaluateNext(ctx, c, s, present); err != nil {
			return err
		}
	}
	return nil
}

// evaluateNext evaluates the validators' duties in w.next, the oldest epoch that has not been
// evaluated. It skips the epoch if its data is unavailable. An error means that the caller should
// try the same epoch again in the next slot.
func (w *Watcher) evaluateNext(ctx context.Context, c *beaconapi.Client, s keystate.Session, present uint64) error {
	epoch := w.next
	w.chain.forgetBefore(epoch)
	if !w.chain.hasStartOf(epoch) {
		w.next++
		return nil
	}
	r, err := w.recordOf(ctx, c, epoch)
	if err != nil && w.shouldRetry(ctx) {
		return fmt.Errorf("duties of epoch %d: %w", epoch, err)
	}
	if r != nil {
		if err := w.evaluate(ctx, c, s, r); err != nil {
			return err
		}
	}
	switch {
	case err == nil:
		w.attempts = 0
		w.next++
	case r == nil, errors.Is(err, context.DeadlineExceeded):
		w.skipHalf(present, err)
	default:
		w.log.Warn("cannot read missed proposals or sync duties: skipping epoch", "epoch", epoch, "reason", err)
		w.next++
	}
	return nil
}

// shouldRetry counts a failed attempt to read an epoch, and reports whether to retry that epoch.
// Only a success resets the count. So after maxAttempts failures, each following epoch gets a
// single attempt until one succeeds.
func (w *Watcher) shouldRetry(ctx context.Context) bool {
	w.attempts++
	return w.attempts < maxAttempts || ctx.Err() != nil
}

// skipHalf skips the older half of the epochs that remain to be read. Trying them one by one would
// be slow: a beacon node that lacks one old epoch usually lacks its neighbors, and each attempt can
// take until the timeout.
func (w *Watcher) skipHalf(present uint64, reason error) {
	next := max(w.next+1, (w.next+present-inclusionEpochs)/2)
	if reason == nil {
		reason = errors.New("the beacon node does not have the blocks of these epochs")
	}
	w.log.Warn("epochs not read from the beacon chain", "first", w.next, "last", next-1, "reason", reason)
	w.next = next
}

// epochRecord is what the chain has recorded about an epoch.
type epochRecord struct {
	*epochVotes

	blocks, dropped []*beaconapi.Block
	// missedBlocks has the proposer duty of each slot that has no block.
	missedBlocks []beaconapi.ProposerDuty
	syncSeats    []beaconapi.Number
}

// recordOf collects an epoch's attestations, blocks, missed proposals and sync committee. If the
// attestations cannot be read, it returns nil and an error. If only the proposers or the sync
// committee cannot be read, it returns a partial record together with the error.
func (w *Watcher) recordOf(ctx context.Context, c *beaconapi.Client, epoch uint64) (*epochRecord, error) {
	v, err := w.chain.votesOf(ctx, c, epoch)
	if err != nil {
		return nil, err
	}
	r := &epochRecord{epochVotes: v, blocks: w.chain.blocksOf(epoch), dropped: w.chain.facts(epoch).droppedBlocks}
	var syncErr error
	r.syncSeats, syncErr = w.chain.syncCommitteeOf(ctx, c, epoch)
	empty := make(map[uint64]bool)
	for i := range w.clock.PerEpoch {
		empty[epoch*w.clock.PerEpoch+i] = true
	}
	delete(empty, 0) // The slot of genesis has no proposer.
	for _, b := range r.blocks {
		delete(empty, b.Slot)
	}
	if len(empty) == 0 {
		return r, syncErr
	}
	duties, err := w.chain.proposersOf(ctx, c, epoch)
	for _, d := range duties {
		if empty[uint64(d.Slot)] {
			r.missedBlocks = append(r.missedBlocks, d)
			delete(empty, uint64(d.Slot))
		}
	}
	return r, errors.Join(syncErr, err)
}
