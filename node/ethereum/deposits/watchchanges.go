package deposits

import (
	"context"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// watchChanges records the outcome of each stake change once that outcome is final. Until then the change stays pending, so
// its transaction is sent again after a reorg.
func (p *pass) watchChanges(ctx context.Context) error {
	for _, s := range changesIn(p.view, fsmpb.StakeChange_STATE_PENDING) {
		if !p.onChain(s) || s.GetAttempts()[0].GetNonce() >= p.chain.used[common.Address(s.GetAccount())] {
			continue
		}
		outcome, err := p.outcomeOf(ctx, s)
		if err == nil && outcome != nil {
			err = p.finishChange(ctx, s, outcome)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// outcomeOf returns the outcome of a stake change, such as a top-up or a withdrawal, or nil if the outcome is not final yet.
// It is called once the chain has included some transaction with the change's nonce.
func (p *pass) outcomeOf(ctx context.Context, s *fsmpb.StakeChange) (*fsmpb.FinishStakeChange, error) {
	receipts := make([]*chain.Receipt, len(s.GetAttempts()))
	calls := make([]rpc.BatchElem, len(receipts))
	for i, a := range s.GetAttempts() {
		calls[i] = chain.GetReceipt(common.Hash(a.GetTxHash()), &receipts[i])
		p.skipSend[common.Hash(a.GetTxHash())] = true
	}
	if err := p.client.All(ctx, calls...); err != nil {
		return nil, err
	}
	for _, r := range receipts {
		if r != nil {
			return p.includedOutcome(ctx, r)
		}
	}
	return p.unknownOutcome(ctx, s)
}

func (p *pass) includedOutcome(ctx context.Context, r *chain.Receipt) (*fsmpb.FinishStakeChange, error) {
	number := uint64(r.BlockNumber)
	if !p.chain.IsFinal(number) {
		return nil, nil
	}
	var block *chain.Block
	if err := p.client.All(ctx, chain.GetBlock(number, &block)); err != nil || block == nil || block.Hash != r.BlockHash {
		return nil, err
	}
	outcome := &fsmpb.FinishStakeChange{To: fsmpb.StakeChange_STATE_FINAL, TxHash: r.TxHash[:], BlockNumber: number}
	if r.Status != 1 {
		outcome.To = fsmpb.StakeChange_STATE_FAILED
		outcome.Reason = "the transaction reverted: only its gas was paid"
	}
	return outcome, nil
}

// unknownOutcome handles a stake change whose nonce is used although none of its transactions has a receipt. The change may
// still have been executed: the client may lack the receipt, or a restore may have lost the record of a replacement
// transaction.
func (p *pass) unknownOutcome(ctx context.Context, s *fsmpb.StakeChange) (*fsmpb.FinishStakeChange, error) {
	account := common.Address(s.GetAccount())
	nonce := s.GetAttempts()[0].GetNonce()
	w := waiting.For(waiting.ForeignTransaction, "nonce %d of funding account %s is used, but %s has no receipt: "+
		"look up the transaction with that nonce; when it is final, run keysteward deposits resume",
		nonce, account, describe(s))
	w.OtherAccount = !p.ours(s)
	p.addReason(w)
	if !p.chain.HasFinal || p.view.RestoreOpen() {
		return nil, nil
	}
	var final hexutil.Uint64
	if err := p.client.All(ctx, chain.GetNonce(account, p.chain.Final, &final)); err != nil || uint64(final) <= nonce {
		return nil, err
	}
	return &fsmpb.FinishStakeChange{To: fsmpb.StakeChange_STATE_UNKNOWN, Reason: w.Detail}, nil
}

func (p *pass) finishChange(ctx context.Context, s *fsmpb.StakeChange, outcome *fsmpb.FinishStakeChange) error {
	outcome.Id = s.GetId()
	outcome.From = s.GetState()
	if isRequest(s) && p.cfg.Judge != nil && p.view.Meta().GetFeatureLevel() >= fsm.PoolLevel {
		outcome.Verdict = fsmpb.Verdict_VERDICT_AWAITED
	}
	if _, err := p.session.Propose(ctx, fsmpb.NewCommand(outcome)); err != nil {
		return fmt.Errorf("record the outcome of %s: %w", describe(s), err)
	}
	if outcome.GetTo() == fsmpb.StakeChange_STATE_FINAL {
		p.log.Info("stake change finalized", "id", s.GetId(), "transaction", common.Hash(outcome.GetTxHash()), "block", outcome.GetBlockNumber())
	} else {
		p.log.Warn("stake change not completed", "id", s.GetId(), "reason", outcome.GetReason())
	}
	return nil
}
