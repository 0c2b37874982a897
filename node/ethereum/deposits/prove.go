package deposits

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// claim is a suspected outcome of a deposit: that it is final, or that it is lost. The outcome is
// proposed to the state machine only after a final block has confirmed it.
type claim struct {
	deposit *fsmpb.Deposit
	kind    fsmpb.Observation_Kind
	reason  string
	// receipt is the deposit's receipt. It is nil if another transaction used the nonce.
	receipt *chain.Receipt
}

// evidence is the data from the chain that isProven needs to check claims.
type evidence struct {
	blocks map[uint64]*chain.Block // blocks has the chain's current blocks by number.
	// nonces has each account's nonce in the newest final block.
	nonces map[common.Address]*hexutil.Uint64
	// indexComplete is set if the index is complete up to the head.
	indexComplete bool
}

// prove checks suspected outcomes of deposits (claims) against the finalized chain. For each
// confirmed outcome, it returns an observation for the caller to record in the replicated state.
// Unconfirmed outcomes are left to a later iteration of the controller.
func (it *depositIteration) prove(ctx context.Context, claims []claim) ([]*fsmpb.Observation, error) {
	if len(claims) == 0 || !it.chain.HasFinal {
		return nil, nil
	}
	e, err := it.readEvidence(ctx, claims)
	if err != nil {
		return nil, err
	}
	var proven []*fsmpb.Observation
	for _, c := range claims {
		ok, w, err := it.isProven(ctx, c, e)
		if err != nil {
			return nil, err
		}
		if w != nil {
			w.OtherAccount = !it.isOwnTransaction(c.deposit)
			it.reasons = append([]*waiting.Reason{w}, it.reasons...)
		}
		if !ok {
			continue
		}
		if w := it.checkOtherClients(ctx, c); w != nil {
			it.reasons = append([]*waiting.Reason{w}, it.reasons...)
			continue
		}
		if c.receipt == nil {
			c.reason = lostReason(c)
			it.log.Error("deposit lost: operator must resume deposits", "reason", c.reason)
		}
		proven = append(proven, c.observation())
	}
	return proven, nil
}

// readEvidence reads the blocks, nonces and events that the claims need. It must run after the
// receipts were read. Only in that order does a missing receipt show that a transaction is not in
// the final block.
func (it *depositIteration) readEvidence(ctx context.Context, claims []claim) (evidence, error) {
	e := evidence{blocks: make(map[uint64]*chain.Block), nonces: make(map[common.Address]*hexutil.Uint64)}
	for _, c := range claims {
		if c.receipt != nil {
			e.blocks[uint64(c.receipt.BlockNumber)] = nil
		} else {
			e.nonces[common.Address(c.deposit.GetAccount())] = new(hexutil.Uint64)
		}
	}
	numbers := slices.Sorted(maps.Keys(e.blocks))
	blocks := make([]*chain.Block, len(numbers))
	var calls []rpc.BatchElem
	for i, number := range numbers {
		calls = append(calls, chain.GetBlock(number, &blocks[i]))
	}
	for account, nonce := range e.nonces {
		calls = append(calls, chain.GetNonce(account, it.chain.Final, nonce))
	}
	if err := it.client.All(ctx, calls...); err != nil {
		return e, err
	}
	claimsFinal := func(c claim) bool { return c.kind == fsmpb.Observation_KIND_FINAL }
	if len(e.nonces) > 0 || slices.ContainsFunc(claims, claimsFinal) {
		// Update the index first, because a reorg may have happened since its last update.
		err := it.readEvents(ctx)
		if w := (*waiting.Reason)(nil); errors.As(err, &w) {
			it.addReason(w) // The iteration continues.
		} else if err != nil {
			return e, err
		}
		e.indexComplete = err == nil && it.indexed
	}
	for i, number := range numbers {
		e.blocks[number] = blocks[i]
	}
	return e, nil
}

// checkOtherClients returns a reason to wait if the claim is that a deposit is lost, but another
// execution client has a receipt for that deposit.
func (it *depositIteration) checkOtherClients(ctx context.Context, c claim) *waiting.Reason {
	if c.kind != fsmpb.Observation_KIND_LOST {
		return nil
	}
	var transactions []common.Hash
	for _, a := range c.deposit.GetAttempts() {
		transactions = append(transactions, common.Hash(a.GetTxHash()))
	}
	other := it.clients.FindReceipt(ctx, transactions, func(r *chain.Receipt) bool {
		return it.receiptPaysDeposit(r, c.deposit)
	})
	if other == "" {
		return nil
	}
	return waiting.For(waiting.ClientsDisagree, "execution clients disagree on the deposit for 0x%[2]x: lost "+
		"according to %[1]s, included according to %[3]s. Remove the incorrect client from --execution-rpc. "+
		"Until then, the deposit is not treated as lost",
		it.client.URL, c.deposit.GetPubkey(), other)
}

// isProven reports whether the final chain confirms the claim. If it does not, isProven may also
// return a reason to wait.
func (it *depositIteration) isProven(ctx context.Context, c claim, e evidence) (bool, *waiting.Reason, error) {
	if c.receipt != nil {
		current := e.blocks[uint64(c.receipt.BlockNumber)]
		final := current != nil && current.Hash == c.receipt.BlockHash
		if !final || c.kind != fsmpb.Observation_KIND_FINAL {
			return final, nil, nil
		}
		if !e.indexComplete {
			return false, nil, nil
		}
		// Check whether the deposit was front-run, and retire the key if so. This must happen
		// before the deposit is recorded as final (KIND_FINAL), because from then on pods can get
		// the key.
		err := it.retireFrontRun(ctx, c.deposit)
		return err == nil, nil, it.addIfReason(err)
	}
	used := uint64(*e.nonces[common.Address(c.deposit.GetAccount())]) > c.deposit.GetAttempts()[0].GetNonce()
	if !used || !e.indexComplete {
		return false, nil, nil
	}
	anchor := it.index.Anchor()
	first := c.deposit.GetAttempts()[0]
	if anchor > first.GetFinalBlock() {
		// The index has only the events after a certain block, its anchor, but this deposit may
		// have been included earlier. So look for it in the beacon state, which covers the earlier
		// blocks.
		switch exists, err := it.inBeaconState(ctx, c.deposit.GetPubkey()); {
		case err != nil:
			return false, nil, it.addIfReason(err)
		case exists:
			return false, waiting.For(waiting.ReceiptsMissing,
				"the beacon state has a deposit for 0x%x, "+
					"but execution client %s has no receipt: "+
					"use a client that has the receipts from block %d on; "+
					"if another party made the deposit, also set --index-all-deposits",
				c.deposit.GetPubkey(), it.client.URL, first.GetFinalBlock()), nil
		}
	}
	if anchor == 0 && it.cfg.StartBlock > first.GetFinalBlock()+1 {
		return false, waiting.For(waiting.EventsIncomplete,
			"--deposit-start-block %d is too late: the deposit for 0x%x was signed after block %d and may have "+
				"been included before the start block. Set the start block to %[3]d or earlier",
			it.cfg.StartBlock, c.deposit.GetPubkey(), first.GetFinalBlock()), nil
	}
	return it.neverIncluded(ctx, c.deposit)
}

// neverIncluded confirms that a deposit never reached the chain. It is called when another
// transaction seems to have used the deposit's nonce. It examines the key's DepositEvents:
//   - An event in a block that a reorg has replaced is ignored.
//   - An event from one of the deposit's own transactions shows that the deposit was included after
//     all.
//   - A third party's event delays the decision until its block is final. retireForeign then
//     retires the key.
func (it *depositIteration) neverIncluded(ctx context.Context, d *fsmpb.Deposit) (bool, *waiting.Reason, error) {
	seen, err := it.index.Seen(validator.PublicKey(d.GetPubkey()))
	if err != nil {
		return false, waiting.For(waiting.IndexFailed, "%v", err), nil
	}
	for _, at := range seen {
		reorged, err := it.isReorged(ctx, at.Place)
		switch {
		case err != nil:
			return false, nil, err
		case reorged:
		case isAttempt(d, at.TxHash):
			return false, waiting.For(waiting.ReceiptsMissing,
				"the deposit for 0x%x is on the chain in transaction %s, "+
					"but execution client %s has no receipt: use a client that indexes all transactions",
				d.GetPubkey(), at.TxHash, it.client.URL), nil
		case !it.chain.IsFinal(at.BlockNumber):
			return false, nil, nil
		}
	}
	return true, nil, nil
}

// isAttempt reports whether the cluster signed the transaction tx for this deposit. That includes
// earlier transactions that were given up as lost.
func isAttempt(d *fsmpb.Deposit, tx common.Hash) bool {
	isCurrent := func(a *fsmpb.Attempt) bool { return bytes.Equal(a.GetTxHash(), tx[:]) }
	isLost := func(l *fsmpb.Loss) bool { return bytes.Equal(l.GetTxHash(), tx[:]) }
	return slices.ContainsFunc(d.GetAttempts(), isCurrent) ||
		slices.ContainsFunc(d.GetLosses(), isLost)
}

func lostReason(c claim) string {
	return fmt.Sprintf("another program used nonce %d of funding account %s, so the deposit for "+
		"0x%x is lost: find out who has the account's key, then run keysteward deposits resume, "+
		"or set an account that only Keysteward uses (--funding-keystore)",
		c.deposit.GetAttempts()[0].GetNonce(), common.Address(c.deposit.GetAccount()), c.deposit.GetPubkey())
}

func (c claim) observation() *fsmpb.Observation {
	o := &fsmpb.Observation{
		Pubkey: c.deposit.GetPubkey(), Kind: c.kind, TxHash: c.deposit.GetAttempts()[0].GetTxHash(), Reason: c.reason,
		ForeignTransaction: c.receipt == nil,
	}
	if c.receipt != nil {
		o.TxHash = c.receipt.TxHash[:]
		o.BlockNumber = uint64(c.receipt.BlockNumber)
		o.BlockHash = bytes.Clone(c.receipt.BlockHash[:])
		if c.reason != "" {
			o.Reason = fmt.Sprintf("%s in block %d", c.reason, o.GetBlockNumber())
		}
	}
	return o
}
