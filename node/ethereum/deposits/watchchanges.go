package deposits

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// watchChanges records the outcome of each stake change (a top-up, withdrawal, exit or
// consolidation) once that outcome is final. Until then the change stays pending, so its
// transaction is sent again after a reorg.
func (it *depositIteration) watchChanges(ctx context.Context) error {
	var pqRequests []*fsmpb.StakeChange
	for _, s := range changesIn(it.view, fsmpb.StakeChange_STATE_PENDING) {
		if !it.isForThisChain(s) {
			continue
		}
		nextNonce := it.chain.nextNonces[common.Address(s.GetAccount())]
		if s.GetAttempts()[0].GetNonce() >= nextNonce {
			continue
		}
		if fsm.IsPQChange(s) {
			pqRequests = append(pqRequests, s)
			continue
		}
		_, err := it.watchChange(ctx, s)
		if err != nil {
			return err
		}
	}
	return it.watchPQRequests(ctx, pqRequests)
}

func (it *depositIteration) watchChange(ctx context.Context, s *fsmpb.StakeChange) (finished bool, err error) {
	outcome, err := it.outcomeOf(ctx, s)
	if err != nil || outcome == nil {
		return false, err
	}
	return true, it.finishChange(ctx, s, outcome)
}

// watchPQRequests takes the post-quantum requests whose nonces are used. A thousand can wait for
// finality, and they reach it in the order of their nonces. So the first that is not final saves
// the lookups of its account's others.
func (it *depositIteration) watchPQRequests(ctx context.Context, used []*fsmpb.StakeChange) error {
	slices.SortFunc(used, func(a, b *fsmpb.StakeChange) int {
		return cmp.Compare(a.GetAttempts()[0].GetNonce(), b.GetAttempts()[0].GetNonce())
	})
	waits := make(map[common.Address]bool)
	lookups := 0
	for _, s := range used {
		for _, a := range s.GetAttempts() {
			it.skipSend[common.Hash(a.GetTxHash())] = true
		}
		account := common.Address(s.GetAccount())
		if waits[account] || lookups == maxPQOutcomes {
			continue
		}
		lookups++
		finished, err := it.watchChange(ctx, s)
		if err != nil {
			return err
		}
		waits[account] = !finished
	}
	return nil
}

// outcomeOf returns the outcome of a stake change, or nil if the outcome is not final yet. It is
// called once the chain has included some transaction with the change's nonce.
func (it *depositIteration) outcomeOf(ctx context.Context, s *fsmpb.StakeChange) (*fsmpb.FinishStakeChange, error) {
	receipts := make([]*chain.Receipt, len(s.GetAttempts()))
	calls := make([]rpc.BatchElem, len(receipts))
	for i, a := range s.GetAttempts() {
		calls[i] = chain.GetReceipt(common.Hash(a.GetTxHash()), &receipts[i])
		it.skipSend[common.Hash(a.GetTxHash())] = true
	}
	if err := it.client.All(ctx, calls...); err != nil {
		return nil, err
	}
	for _, r := range receipts {
		if r != nil {
			return it.includedOutcome(ctx, r)
		}
	}
	return it.unknownOutcome(ctx, s)
}

func (it *depositIteration) includedOutcome(ctx context.Context, r *chain.Receipt) (*fsmpb.FinishStakeChange, error) {
	number := uint64(r.BlockNumber)
	if !it.chain.IsFinal(number) {
		return nil, nil
	}
	var block *chain.Block
	if err := it.client.All(ctx, chain.GetBlock(number, &block)); err != nil {
		return nil, err
	}
	if block == nil || block.Hash != r.BlockHash {
		return nil, nil
	}
	outcome := &fsmpb.FinishStakeChange{To: fsmpb.StakeChange_STATE_FINAL, TxHash: r.TxHash[:], BlockNumber: number}
	if r.Status != 1 {
		outcome.To = fsmpb.StakeChange_STATE_FAILED
		outcome.Reason = "the transaction reverted: only its gas was paid"
	}
	return outcome, nil
}

// unknownOutcome handles a stake change whose nonce is used although none of its transactions has a
// receipt. The change may still have been executed: the client may lack the receipt, or a restore
// may have lost the record of a replacement transaction.
func (it *depositIteration) unknownOutcome(
	ctx context.Context, s *fsmpb.StakeChange,
) (*fsmpb.FinishStakeChange, error) {
	account := common.Address(s.GetAccount())
	nonce := s.GetAttempts()[0].GetNonce()
	w := waiting.For(waiting.ForeignTransaction, "nonce %d of funding account %s is used, but %s has no receipt: "+
		"look up the transaction with that nonce; when it is final, run keysteward deposits resume",
		nonce, account, describeTransaction(s))
	w.OtherAccount = !it.isOwnTransaction(s)
	it.addReason(w)
	if !it.chain.HasFinal || it.view.RestoreOpen() {
		return nil, nil
	}
	var final hexutil.Uint64
	if err := it.client.All(ctx, chain.GetNonce(account, it.chain.Final, &final)); err != nil {
		return nil, err
	}
	if uint64(final) <= nonce {
		return nil, nil
	}
	return &fsmpb.FinishStakeChange{To: fsmpb.StakeChange_STATE_UNKNOWN, Reason: w.Detail}, nil
}

func (it *depositIteration) finishChange(
	ctx context.Context, s *fsmpb.StakeChange, outcome *fsmpb.FinishStakeChange,
) error {
	outcome.Id = s.GetId()
	outcome.From = s.GetState()
	if isRequest(s) && it.cfg.Judge != nil {
		outcome.Verdict = fsmpb.Verdict_VERDICT_AWAITED
	}
	if _, err := it.session.Propose(ctx, fsmpb.NewCommand(outcome)); err != nil {
		return fmt.Errorf("record the outcome of %s: %w", describeTransaction(s), err)
	}
	if outcome.GetTo() == fsmpb.StakeChange_STATE_FINAL {
		it.log.Info("stake change finalized", "id", s.GetId(),
			"transaction", common.Hash(outcome.GetTxHash()), "block", outcome.GetBlockNumber())
	} else {
		it.log.Warn("stake change not completed", "id", s.GetId(), "reason", outcome.GetReason())
	}
	return nil
}
