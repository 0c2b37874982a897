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

// handleForeignNonces stops deposits from the funding account if another program has used its nonces. After an operator has
// resumed deposits, it skips those nonces as soon as they are final.
func (p *pass) handleForeignNonces(ctx context.Context) error {
	account := p.account(p.view)
	used := p.chain.latest
	if account == nil || used <= account.GetNextNonce() {
		return nil
	}
	if used > max(account.GetStop().GetNonce(), account.GetResumedNonce()) {
		return p.stopAccount(ctx, account)
	}
	if account.GetStop() != nil || !p.chain.HasFinal {
		return nil // The nonces cannot be skipped yet. chooseKeys reports why deposits wait.
	}
	return p.skipForeignNonces(ctx, account)
}

func (p *pass) stopAccount(ctx context.Context, account *fsmpb.Account) error {
	address := p.cfg.Funding.Address()
	used := p.chain.latest
	reason := fmt.Sprintf("another program uses funding account %s: the chain has transactions up to nonce %d, the next deposit has nonce "+
		"%d: find out who has the account's key, then run keysteward deposits resume, or set an account that only Keysteward uses "+
		"(--funding-keystore)",
		address, used-1, account.GetNextNonce())
	_, err := p.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.StopAccount{
		ChainId: account.GetChainId(), Account: account.GetAddress(), Stop: &fsmpb.Stop{Reason: reason, Nonce: used},
	}))
	if errors.Is(err, fsm.Refused(fsm.StaleNonce)) {
		return nil // An operator has resumed deposits in the meantime.
	}
	if err != nil {
		return fmt.Errorf("stop deposits from funding account %s: %w", address, err)
	}
	p.log.Error("deposits stopped: operator must resume", "reason", reason)
	return nil
}

// skipForeignNonces advances the account's next nonce past the nonces that another program used. It skips only nonces whose
// transactions are final and that an operator has confirmed. It then ends the pass, because the state that the pass has read
// is outdated.
//
// AdvanceNonce contains the old and the new next nonce. So if it races with a SignDeposits command, the state machine
// rejects the command that is logged later.
func (p *pass) skipForeignNonces(ctx context.Context, account *fsmpb.Account) error {
	address := p.cfg.Funding.Address()
	var used hexutil.Uint64
	if err := p.client.All(ctx, chain.GetNonce(address, p.chain.Final, &used)); err != nil {
		return err
	}
	from := account.GetNextNonce()
	to := min(uint64(used), account.GetResumedNonce())
	if to <= from {
		return nil
	}
	_, err := p.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.AdvanceNonce{
		ChainId: account.GetChainId(), Account: account.GetAddress(), From: from, To: to,
	}))
	if err != nil {
		return fmt.Errorf("set the next nonce to %d for funding account %s: %w", to, address, err)
	}
	p.log.Warn("skipped nonces used by other transactions", "account", address, "from", from, "to", to)
	return p.foreignNonceReason(account)
}

// foreignNonceReason returns why new deposits wait while another program's transactions are not
// final.
func (p *pass) foreignNonceReason(account *fsmpb.Account) *waiting.Reason {
	if now := p.account(p.session.View()); now.GetStop() != nil {
		return waiting.For(waiting.Stopped, "%s", now.GetStop().GetReason())
	}
	return waiting.For(waiting.ForeignTransaction,
		"another program used funding account %s: deposits continue with nonce %d when all transactions before it are final",
		p.cfg.Funding.Address(), account.GetResumedNonce())
}
