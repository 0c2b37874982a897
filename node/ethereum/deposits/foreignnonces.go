package deposits

import (
	"context"
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// handleForeignNonces stops deposits from the funding account if another program has used its
// nonces. After an operator has resumed deposits, it skips those nonces as soon as they are final.
func (it *depositIteration) handleForeignNonces(ctx context.Context) error {
	account := it.account(it.view)
	used := it.chain.latest
	if account == nil || used <= account.GetNextNonce() {
		return nil
	}
	if used > max(account.GetStop().GetNonce(), account.GetResumedNonce()) {
		return it.stopAccount(ctx, account)
	}
	if account.GetStop() != nil || !it.chain.HasFinal {
		return nil // The nonces cannot be skipped yet. chooseKeys reports why deposits wait.
	}
	return it.skipForeignNonces(ctx, account)
}

func (it *depositIteration) stopAccount(ctx context.Context, account *fsmpb.Account) error {
	address := it.cfg.Funding.Address()
	used := it.chain.latest
	reason := fmt.Sprintf("another program uses funding account %s: "+
		"the chain has transactions up to nonce %d, the next deposit has nonce %d: "+
		"find out who has the account's key, then run keysteward deposits resume, "+
		"or set an account that only Keysteward uses (--funding-keystore)",
		address, used-1, account.GetNextNonce())
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.StopAccount{
		ChainId: account.GetChainId(), Account: account.GetAddress(), Stop: &fsmpb.Stop{Reason: reason, Nonce: used},
	}))
	if errors.Is(err, fsm.Refused(fsm.StaleNonce)) {
		return nil // An operator has resumed deposits in the meantime.
	}
	if err != nil {
		return fmt.Errorf("stop deposits from funding account %s: %w", address, err)
	}
	it.log.Error("deposits stopped: operator must resume", "reason", reason)
	return nil
}

// skipForeignNonces advances the account's next nonce past the nonces that another program used. It
// skips only nonces whose transactions are final and that an operator has confirmed. It then ends
// the iteration, because the state that the iteration has read is outdated.
//
// AdvanceNonce contains the old and the new next nonce. So if it races with a SignDeposits command,
// the state machine rejects the command that is logged later.
func (it *depositIteration) skipForeignNonces(ctx context.Context, account *fsmpb.Account) error {
	address := it.cfg.Funding.Address()
	var used hexutil.Uint64
	if err := it.client.All(ctx, chain.GetNonce(address, it.chain.Final, &used)); err != nil {
		return err
	}
	from := account.GetNextNonce()
	to := min(uint64(used), account.GetResumedNonce())
	if to <= from {
		return nil
	}
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.AdvanceNonce{
		ChainId: account.GetChainId(), Account: account.GetAddress(), From: from, To: to,
	}))
	if err != nil {
		return fmt.Errorf("set the next nonce to %d for funding account %s: %w", to, address, err)
	}
	it.log.Warn("skipped nonces used by other transactions", "account", address, "from", from, "to", to)
	return it.foreignNonceReason(account)
}

// foreignNonceReason returns why new deposits wait while another program's transactions are not
// final.
func (it *depositIteration) foreignNonceReason(account *fsmpb.Account) *waiting.Reason {
	if now := it.account(it.session.View()); now.GetStop() != nil {
		return waiting.For(waiting.Stopped, "%s", now.GetStop().GetReason())
	}
	return waiting.For(waiting.ForeignTransaction,
		"another program used funding account %s: deposits continue with nonce %d when all earlier transactions "+
			"are final",
		it.cfg.Funding.Address(), account.GetResumedNonce())
}
