package deposits

import (
	"context"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// noncesUncertain reports whether, when this pass began, transactions from the history that a restore lost could still be
// pending. The search for their deposits must use events that were read after all those transactions became final.
func (p *pass) noncesUncertain() bool {
	if !p.view.RestoreOpen() {
		return false
	}
	for a := range p.session.View().Accounts() {
		was := p.view.Account(a.GetChainId(), a.GetAddress())
		if (was == nil || was.GetUnsettled()) && a.GetChainId() == p.cfg.Network.ChainID {
			return true
		}
	}
	return false
}

// nonces has an account's transaction counts in the head block, with pending transactions, and in the final block.
type nonces struct {
	account                *fsmpb.Account
	latest, pending, final hexutil.Uint64
}

// recoverNonces records the next nonce of each account that a restore left uncertain. That nonce is known when all
// transactions of the account are final and all logged deposits are included.
func (p *pass) recoverNonces(ctx context.Context) error {
	if p.view.RestoreOpen() {
		p.thirdParty = thirdPartySearch{} // What looks like a third-party deposit may come from the lost history.
	}
	var list []*nonces
	var calls []rpc.BatchElem
	for a := range p.session.View().Accounts() {
		if !a.GetUnsettled() || a.GetChainId() != p.cfg.Network.ChainID {
			continue
		}
		n := &nonces{account: a}
		address := common.Address(a.GetAddress())
		list = append(list, n)
		calls = append(calls, chain.GetNonce(address, "latest", &n.latest), chain.GetNonce(address, "pending", &n.pending),
			chain.GetNonce(address, p.chain.Final, &n.final))
	}
	if len(list) == 0 {
		return nil
	}
	if !p.chain.HasFinal {
		return waiting.For(waiting.RestoreUnsettled,
			"recovering the next nonce of the funding account after a restore: the chain has no final block yet")
	}
	if err := p.client.All(ctx, calls...); err != nil {
		return err
	}
	for _, n := range list {
		if w := n.waitReason(); w != nil {
			p.addReason(w)
			continue
		}
		if err := p.recoverNonce(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// waitReason returns why the next nonce is not known, nil if it is.
func (n *nonces) waitReason() *waiting.Reason {
	address := common.Address(n.account.GetAddress())
	next := n.account.GetNextNonce()
	switch {
	case n.pending != n.latest:
		return waiting.For(waiting.RestoreUnsettled, "recovering the next nonce of funding account %s after a restore: "+
			"transactions with nonces %d to %d are pending", address, n.latest, n.pending-1)
	case uint64(n.latest) < next:
		return waiting.For(waiting.RestoreUnsettled, "recovering the next nonce of funding account %s after a restore: "+
			"the deposit with nonce %d is not included yet; it is sent again, with a fee up to --max-fee-gwei", address, n.latest)
	case n.final != n.latest:
		return waiting.For(waiting.RestoreUnsettled, "recovering the next nonce of funding account %s after a restore: "+
			"transactions with nonces %d to %d are not final yet", address, n.final, n.latest-1)
	}
	return nil
}

func (p *pass) recoverNonce(ctx context.Context, n *nonces) error {
	_, err := p.session.Propose(ctx, &fsmpb.Command{Body: &fsmpb.Command_SettleAccount{SettleAccount: &fsmpb.SettleAccount{
		ChainId: n.account.GetChainId(), Account: n.account.GetAddress(), NextNonce: uint64(n.latest), BlockNumber: p.chain.Final,
	}}})
	if err != nil {
		return fmt.Errorf("record next nonce of funding account 0x%x as %d: %w", n.account.GetAddress(), n.latest, err)
	}
	p.log.Info("funding account nonce recovered", "account", common.Address(n.account.GetAddress()),
		"restored", n.account.GetNextNonce(), "next", uint64(n.latest))
	return nil
}

// reportUnconfirmed adds the reason to wait if only the operator's confirmation is missing.
func (p *pass) reportUnconfirmed(context.Context) error {
	if view := p.session.View(); view.RestoreOpen() && len(view.RestoreMissing()) == 0 {
		p.addReason(waiting.For(waiting.RestoreUnconfirmed, "the restore of a backup is not confirmed: compare the running validators with "+
			"keysteward assignments, stop those that differ, then run keysteward restore status"))
	}
	return nil
}

// dropLossClaims drops claims of lost deposits during a restore: the lost history may explain them.
func (p *pass) dropLossClaims(claims []claim) []claim {
	if !p.view.RestoreOpen() {
		return claims
	}
	var kept []claim
	for _, c := range claims {
		if c.kind != fsmpb.Observation_KIND_LOST {
			kept = append(kept, c)
		}
	}
	return kept
}
