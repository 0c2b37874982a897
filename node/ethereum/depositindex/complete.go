package depositindex

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// readAgainAfter is how long an event may be missing before the blocks that could contain it are
// read again. A client that is still indexing old blocks may return the event later.
const readAgainAfter = 10 * time.Minute

var errNoCount = errors.New("invalid response to get_deposit_count")

// countResult is the result of get_deposit_count.
type countResult struct {
	output hexutil.Bytes
	err    error
}

// count returns the number of deposits, which is 0 for a block before the contract was created.
func (c *countResult) count() (uint64, error) {
	if c.err != nil || len(c.output) == 0 {
		return 0, c.err
	}
	n, ok := chain.DepositCount(c.output)
	if !ok {
		return 0, fmt.Errorf("%w: %s", errNoCount, c.output)
	}
	return n, nil
}

// decodeEvents decodes the events of a range of blocks, and returns the index that the next event
// must have. The contract numbers its events consecutively, so a skipped index means that an event
// is missing. gap describes the first such event.
func (x *Index) decodeEvents(url string, q *eventQuery) (events []Event, next uint64, gap *waiting.Reason) {
	slices.SortFunc(q.logs, func(a, b *types.Log) int {
		return cmp.Or(cmp.Compare(a.BlockNumber, b.BlockNumber), cmp.Compare(a.Index, b.Index))
	})
	next = x.lastCheckpoint().next
	for _, log := range q.logs {
		event, err := chain.ParseDepositEvent(log, x.cfg.Network.DepositContract)
		if err != nil {
			// The next event or the contract's count will reveal that this index is missing.
			continue
		}
		events = append(events, Event{
			Place: Place{BlockNumber: log.BlockNumber, BlockHash: log.BlockHash, TxHash: log.TxHash},
			Key:   event.PublicKey, Credentials: event.Credentials, AmountGwei: event.AmountGwei,
		})
		if event.Index != next && gap == nil {
			gap = x.missingEvent(url, next, fmt.Sprintf("the next one, in block %d, has index %d",
				log.BlockNumber, event.Index))
		}
		next++
	}
	return events, next, gap
}

// compareCount compares the number of events with the contract's own count.
func (x *Index) compareCount(url string, q *eventQuery, next uint64) (gap *waiting.Reason, err error) {
	counted, err := q.count.count()
	if err != nil {
		return nil, waiting.For(waiting.ChainUnreachable,
			"execution client %s does not return the contract's number of deposits in block %d: %v",
			url, q.to, err)
	}
	if counted != next {
		return x.missingEvent(url, next, fmt.Sprintf("the contract has %d deposits in block %d", counted, q.to)), nil
	}
	return nil, nil
}

// missingEvent builds the error for a DepositEvent that the execution client does not return, with
// advice for the operator. evidence says how we know that the event exists.
func (x *Index) missingEvent(url string, index uint64, evidence string) *waiting.Reason {
	start := x.startBlock()
	text := fmt.Sprintf(
		"execution client %s does not return the DepositEvent with index %d from block %d on, although %s",
		url, index, start, evidence)
	switch {
	case x.anchor > 0:
		text += ": use a client that keeps recent logs, or wait until these blocks are final"
	case len(x.checkpoints) == 0 && x.baseErr != nil:
		text += fmt.Sprintf(": the number of deposits before --deposit-start-block %d is unknown (%v): "+
			"use a client that keeps old states, or set a block before the first deposit", start, x.baseErr)
	case start > 0:
		text += fmt.Sprintf(": use a client that keeps all logs of the deposit contract, "+
			"or set --deposit-start-block to a block before %d",
			start)
	default:
		text += ": use a client that keeps all logs of the deposit contract and has not pruned them" + x.beaconHint()
	}
	return &waiting.Reason{Code: waiting.EventsIncomplete, Detail: text}
}

// recordGap handles a DepositEvent that is missing from an execution client's answer. At first it
// only returns w, which describes the gap, and the next update retries the same request.
//
// A retry does not help if the event is in a block that is already indexed. So if a second client
// shows the gap too, or the gap lasts for readAgainAfter, recordGap rewinds the index to the
// previous event and returns nil. The blocks since that event are then read again.
func (x *Index) recordGap(client string, gap *waiting.Reason) error {
	now := x.cfg.Now()
	first := x.gap == nil
	x.gap = gap
	if first || now.Sub(x.gapSince) >= readAgainAfter {
		x.gapSince = now
		x.gapClients = nil
	}
	if slices.Contains(x.gapClients, client) {
		return gap
	}
	x.gapClients = append(x.gapClients, client)
	if first {
		return gap
	}
	kept := 0
	for i, c := range x.checkpoints {
		if c.counted || c.next < x.lastCheckpoint().next {
			kept = i + 1
		}
	}
	return x.toReason(x.keepCheckpoints(kept))
}

// Before returns the number of deposits that were made before the start block. No lookup can find
// these deposits. If the index uses the beacon state, the number is 0. Otherwise the number is
// known only after the index has caught up once.
func (x *Index) Before() (deposits uint64, known bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.anchor > 0 {
		return 0, true
	}
	return x.base, x.wasComplete()
}
