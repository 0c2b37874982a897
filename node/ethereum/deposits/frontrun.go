package deposits

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// retireFrontRun retires the deposit's key if the deposit was front-run: an earlier valid deposit
// for the same key has different withdrawal credentials, so the validator belongs to another party.
// d must be in a final block, and the index must have reached that block.
func (it *depositIteration) retireFrontRun(ctx context.Context, d *fsmpb.Deposit) error {
	view := it.session.View()
	key := validator.PublicKey(d.GetPubkey())
	if k := view.Key(key[:]); k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED || k.GetReturned() {
		return nil
	}
	isOther := func(c validator.Credentials) bool { return !bytes.Equal(c[:], d.GetCredentials()) }
	events, err := it.index.Seen(key)
	if err != nil {
		return err
	}
	events = slices.DeleteFunc(events, func(e depositindex.Event) bool { return e.BlockNumber > d.GetBlockNumber() })
	if !slices.ContainsFunc(events, func(e depositindex.Event) bool { return isOther(e.Credentials) }) {
		return nil
	}
	first, err := it.firstValidDeposit(ctx, events)
	if err != nil || first == nil || !isOther(first.Credentials) {
		return err
	}
	detail := fmt.Sprintf("a deposit for %s with the withdrawal credentials %s came first, in %s",
		key, first.Credentials, first.Where())
	if _, err := it.session.Propose(ctx, view.RetireFrontRun(key[:], detail)); err != nil {
		return fmt.Errorf("retire front-run key %s: %w", key, err)
	}
	it.log.Error("deposit was front-run: key retired",
		"pubkey", key.String(), "credentials", first.Credentials.String(),
		"transaction", first.TxHash)
	return nil
}

// firstValidDeposit returns the event that creates a key's validator, or nil if none of the events
// does. Anyone can deposit for a key, but the beacon chain skips a first deposit whose signature is
// invalid.
func (it *depositIteration) firstValidDeposit(
	ctx context.Context, events []depositindex.Event,
) (*depositindex.Event, error) {
	slices.SortFunc(events, func(a, b depositindex.Event) int { return cmp.Compare(a.BlockNumber, b.BlockNumber) })
	sameBlock := func(a, b depositindex.Event) bool { return a.BlockHash == b.BlockHash }
	for _, e := range slices.CompactFunc(events, sameBlock) {
		logs, err := it.depositsOf(ctx, e.Place)
		if err != nil {
			return nil, err
		}
		for _, log := range logs {
			event, err := chain.ParseDepositEvent(log, it.cfg.Network.DepositContract)
			if err == nil && event.PublicKey == e.Key && event.Signed(it.cfg.Network.ForkVersion) {
				e.TxHash = log.TxHash
				e.Credentials = event.Credentials
				e.AmountGwei = event.AmountGwei
				return &e, nil
			}
		}
	}
	return nil, nil
}

// depositsOf reads the DepositEvents of a block from the execution client, because the local
// deposit index does not store their signatures. The result is cached until the end of this
// iteration. For a block that a reorg has replaced, it returns no events.
func (it *depositIteration) depositsOf(ctx context.Context, at depositindex.Place) (chain.Logs, error) {
	if logs, known := it.blocks[at.BlockHash]; known {
		return logs, nil
	}
	if reorged, err := it.isReorged(ctx, at); err != nil || reorged {
		return nil, err
	}
	var logs chain.Logs
	if err := it.client.All(ctx, it.getDeposits(at.BlockHash, &logs)); err != nil {
		return nil, err
	}
	if len(logs) == 0 {
		return nil, waiting.For(waiting.EventsIncomplete,
			"execution client %s lacks the events of block %d: use a client that keeps old events",
			it.client.URL, at.BlockNumber)
	}
	it.blocks[at.BlockHash] = logs
	return logs, nil
}

// getDeposits builds the call that reads the DepositEvents of a block into logs.
func (it *depositIteration) getDeposits(block common.Hash, logs *chain.Logs) rpc.BatchElem {
	filter := map[string]any{
		"blockHash": block,
		"address":   common.Address(it.cfg.Network.DepositContract),
		"topics":    []common.Hash{chain.DepositTopic},
	}
	return rpc.BatchElem{Method: "eth_getLogs", Args: []any{filter}, Result: logs}
}
