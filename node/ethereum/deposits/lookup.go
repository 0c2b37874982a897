package deposits

import (
	"context"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// pendingDeposit is a key whose deposit is not final.
type pendingDeposit struct {
	at    int // at is the key's position in the list of keys.
	block uint64
}

// finalStakes returns the final deposit of each key, or nil for a key that has none. It also
// returns the first key whose deposit is not final yet. The index must be complete.
func (it *depositIteration) finalStakes(
	ctx context.Context, pubkeys [][]byte,
) (stakes []*fsmpb.Stake, notFinal *pendingDeposit, err error) {
	keys := make([]validator.PublicKey, len(pubkeys))
	for i, pubkey := range pubkeys {
		keys[i] = validator.PublicKey(pubkey)
	}
	stakes, pending, err := it.indexedStakes(ctx, keys)
	if err != nil {
		return nil, nil, err
	}
	var withoutEvent []validator.PublicKey
	for i, key := range keys {
		if stakes[i] == nil {
			withoutEvent = append(withoutEvent, key)
		}
	}
	earlier, err := it.index.Earlier(ctx, it.client, withoutEvent...)
	if err != nil {
		return nil, nil, err
	}
	for i, key := range keys {
		switch {
		case stakes[i] != nil:
			// The index has an event for the key. The event is preferred to the beacon state,
			// because it has the transaction hash.
		case earlier[key] != nil:
			stakes[i] = stakeOf(*earlier[key])
		case pending[i] != 0 && notFinal == nil:
			// The key has a deposit that is not final yet. pending[i] is its block number, which
			// cannot be 0, because the genesis block has no deposits.
			notFinal = &pendingDeposit{at: i, block: pending[i]}
		}
	}
	return stakes, notFinal, nil
}

// indexedStakes returns two values for each key: its first final event (or nil), and the block
// number of an event that is not final yet (or 0).
func (it *depositIteration) indexedStakes(
	ctx context.Context, keys []validator.PublicKey,
) (stakes []*fsmpb.Stake, pending []uint64, err error) {
	type candidate struct {
		at    int
		event depositindex.Event
		now   *chain.Block
	}
	var candidates []*candidate
	var calls []rpc.BatchElem
	stakes = make([]*fsmpb.Stake, len(keys))
	pending = make([]uint64, len(keys))
	for i, key := range keys {
		events, err := it.index.Seen(key)
		if err != nil {
			return nil, nil, err
		}
		for _, event := range events {
			if !it.chain.IsFinal(event.BlockNumber) {
				pending[i] = event.BlockNumber
				continue
			}
			c := &candidate{at: i, event: event}
			candidates = append(candidates, c)
			calls = append(calls, chain.GetBlock(event.BlockNumber, &c.now))
		}
	}
	if err := it.client.AllButPruned(ctx, calls...); err != nil {
		return nil, nil, err
	}
	for _, c := range candidates {
		if c.now == nil && !it.chain.MayBePruned(c.event.BlockNumber) {
			return nil, nil, it.client.MissingBlock(c.event.BlockNumber)
		}
		if (c.now == nil || c.now.Hash == c.event.BlockHash) && stakes[c.at] == nil {
			stakes[c.at] = stakeOf(c.event)
		}
	}
	return stakes, pending, nil
}

func stakeOf(e depositindex.Event) *fsmpb.Stake {
	return &fsmpb.Stake{
		TxHash:      e.TxHash[:],
		BlockNumber: e.BlockNumber,
		Credentials: e.Credentials[:],
		AmountGwei:  e.AmountGwei,
	}
}

// inBeaconState reports whether the beacon state has a deposit for the key. If the index has no
// anchor (a block up to which the beacon state stands in for the events), only a genesis validator
// counts.
func (it *depositIteration) inBeaconState(ctx context.Context, pubkey []byte) (bool, error) {
	earlier, err := it.index.Earlier(ctx, it.client, validator.PublicKey(pubkey))
	return len(earlier) > 0, err
}
