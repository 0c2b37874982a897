package deposits

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// queueTailSlot is the storage slot of the queue's tail in the withdrawal and consolidation
// contracts (EIP-7002, EIP-7251). Its value is zero while the queue is empty.
const queueTailSlot = "0x3"

// recordVerdicts records what the beacon chain did with finalized withdrawal, exit and
// consolidation requests. It asks the beacon node once per final block. If the beacon node fails,
// deposits continue.
func (it *depositIteration) recordVerdicts(ctx context.Context) error {
	awaited := slices.Collect(it.session.View().AwaitedStakeChanges())
	if len(awaited) == 0 || !it.chain.HasFinal || it.chain.Final == it.verdictsAt {
		return nil
	}
	it.verdictsAt = it.chain.Final
	for _, s := range awaited {
		verdict, err := it.verdictOf(ctx, s)
		if err != nil {
			it.log.Warn("cannot check stake change on the beacon chain", "id", s.GetId(), "reason", err)
			return nil
		}
		if verdict.Kind == fsmpb.Verdict_VERDICT_AWAITED {
			continue
		}
		command := fsmpb.NewCommand(&fsmpb.FinishStakeChange{
			Id: s.GetId(), From: s.GetState(), Verdict: verdict.Kind, Reason: verdict.Reason,
		})
		if _, err := it.session.Propose(ctx, command); err != nil {
			return fmt.Errorf("record the beacon chain's result for %s: %w", describeTransaction(s), err)
		}
		it.log.Info("stake change checked on the beacon chain", "id", s.GetId(), "result", verdict.Reason)
	}
	return nil
}

func (it *depositIteration) verdictOf(ctx context.Context, s *fsmpb.StakeChange) (beacon.Verdict, error) {
	if it.cfg.Judge == nil || !it.isForThisChain(s) {
		return beacon.Verdict{
			Kind:   fsmpb.Verdict_VERDICT_UNKNOWN,
			Reason: "the leader has no beacon node (--beacon-api) for its chain",
		}, nil
	}
	if !it.chain.IsFinal(s.GetBlockNumber()) {
		// The change was recorded as final while another execution client was in use. The current
		// client has not caught up yet.
		return beacon.Verdict{Kind: fsmpb.Verdict_VERDICT_AWAITED}, nil
	}
	var included, final *chain.Block
	var tail common.Hash
	readTail := rpc.BatchElem{
		Method: "eth_getStorageAt",
		Args:   []any{it.contractOf(s), queueTailSlot, hexutil.Uint64(it.chain.Final)},
		Result: &tail,
	}
	readIncluded := chain.GetBlock(s.GetBlockNumber(), &included)
	readFinal := chain.GetBlock(it.chain.Final, &final)
	if err := it.client.All(ctx, readIncluded, readFinal, readTail); err != nil {
		return beacon.Verdict{}, err
	}
	if included == nil || final == nil {
		return beacon.Verdict{}, it.client.MissingBlock(s.GetBlockNumber())
	}
	r := beacon.Request{StakeChange: s, Included: time.Unix(int64(included.Time), 0)} //nolint:gosec // seconds fit
	if tail == (common.Hash{}) {
		r.Passed = time.Unix(int64(final.Time), 0) //nolint:gosec // seconds fit
	}
	return it.cfg.Judge(ctx, r)
}
