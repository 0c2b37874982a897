package beacon

import (
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// QueueUse says what a lookup of validators does about the queue of partial withdrawals.
type QueueUse int

const (
	// RequireQueue fails unless the queue is read, or the beacon node does not offer it.
	RequireQueue QueueUse = iota
	// SkipQueue does not read the queue.
	SkipQueue
	// TryQueue reads the queue with a short timeout, unless a recent read has timed out.
	TryQueue
	// RecallQueue is like TryQueue, but reuses any recent result, so that the exits of one command
	// reuse the read from that command's preview. A stale result is safe: if a newer withdrawal
	// prevents an exit, the beacon node rejects the exit.
	RecallQueue
)

const (
	// queueTimeout is for all beacon nodes together.
	queueTimeout  = 4 * time.Second
	queueCacheTTL = time.Minute
)

// withdrawalQueue is the result of one read of the queue.
type withdrawalQueue struct {
	// byIndex has the sum and the last epoch of each validator's withdrawals.
	byIndex map[uint64]pendingWithdrawal
	readAt  time.Time
	err     error
}

func readWithdrawals(ctx context.Context, c *beaconapi.Client) *withdrawalQueue {
	byIndex := make(map[uint64]pendingWithdrawal)
	_, err := beaconapi.ReadList(ctx, c, pathWithdrawals, func(w pendingWithdrawal) error {
		sum := byIndex[uint64(w.Index)]
		byIndex[uint64(w.Index)] = pendingWithdrawal{Gwei: sum.Gwei + w.Gwei, Epoch: max(sum.Epoch, w.Epoch)}
		return nil
	})
	return &withdrawalQueue{byIndex: byIndex, readAt: time.Now(), err: err}
}

// addTo sets the pending withdrawals of validators. The map's keys are validator indexes.
func (q *withdrawalQueue) addTo(validators map[uint64]*Validator) {
	for index, v := range validators {
		v.PendingGwei = uint64(q.byIndex[index].Gwei)
		v.LastPendingEpoch = uint64(q.byIndex[index].Epoch)
		if q.err != nil {
			v.PendingUnknown = q.err.Error()
		}
	}
}

func addPending(ctx context.Context, c *beaconapi.Client, validators map[uint64]*Validator) error {
	queue := readWithdrawals(ctx, c)
	queue.addTo(validators)
	return queue.err
}

func (e *Exits) useQueue(
	ctx context.Context, c *beaconapi.Client, validators map[uint64]*Validator, use QueueUse,
) error {
	switch {
	case len(validators) == 0, use == SkipQueue:
	case use == RequireQueue:
		if err := addPending(ctx, c, validators); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	default:
		e.tryQueue(ctx, use).addTo(validators)
	}
	return nil
}

func (e *Exits) tryQueue(ctx context.Context, use QueueUse) *withdrawalQueue {
	last := e.withdrawals.Load()
	isRecent := last != nil && time.Since(last.readAt) < queueCacheTTL
	if isRecent && (use == RecallQueue || errors.Is(last.err, errSlowQueue)) {
		return last
	}
	queue := e.queueOfAnyNode(ctx)
	if ctx.Err() == nil {
		e.withdrawals.Store(queue)
	}
	return queue
}

// queueOfAnyNode gives each beacon node a share of the timeout, so that a node that hangs leaves
// time for the others.
func (e *Exits) queueOfAnyNode(ctx context.Context) *withdrawalQueue {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	timedOut := false
	queue, err := beaconapi.AskSynced(ctx, e.nodes, func(c *beaconapi.Client, _ uint64) (*withdrawalQueue, error) {
		share, stop := context.WithTimeout(ctx, queueTimeout/time.Duration(len(e.nodes.Clients)))
		defer stop()
		read := readWithdrawals(share, c)
		timedOut = timedOut || share.Err() != nil
		return read, read.err
	})
	if err == nil {
		return queue
	}
	if timedOut || ctx.Err() != nil {
		err = errSlowQueue
	}
	return &withdrawalQueue{readAt: time.Now(), err: err}
}

var errSlowQueue = errors.New("the beacon node did not answer in time")
