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

// A restore is "open" from the time when a backup is restored until an operator has confirmed it.
// An account is "unsettled" while a restore leaves its next nonce unknown.

// noncesUncertain reports whether the next nonce of a funding account was unknown when this
// iteration began. That happens after a restore, because transactions that were signed after the
// backup may still be pending. [depositIteration.searchSeed] could miss the deposits in those
// transactions. So the search waits for an iteration that has read the deposit events after all
// those transactions became final.
func (it *depositIteration) noncesUncertain() bool {
	if !it.view.RestoreOpen() {
		return false
	}
	for a := range it.session.View().Accounts() {
		was := it.view.Account(a.GetChainId(), a.GetAddress())
		if (was == nil || was.GetUnsettled()) && a.GetChainId() == it.cfg.Network.ChainID {
			return true
		}
	}
	return false
}

// nonces has three transaction counts of an account: at the head block (latest), including pending
// transactions (pending), and at the newest final block (final).
type nonces struct {
	account                *fsmpb.Account
	latest, pending, final hexutil.Uint64
}

// recoverNonces records the next nonce of each account for which a restore has left it uncertain.
// The nonce is known once all of the account's transactions on the chain are final, and the chain
// includes every deposit that the state records as signed.
func (it *depositIteration) recoverNonces(ctx context.Context) error {
	if it.view.RestoreOpen() {
		// Forget the third-party deposits found so far, because this cluster may have made them
		// itself after the backup.
		it.thirdParty = thirdPartySearch{}
	}
	var list []*nonces
	var calls []rpc.BatchElem
	for a := range it.session.View().Accounts() {
		if !a.GetUnsettled() || a.GetChainId() != it.cfg.Network.ChainID {
			continue
		}
		n := &nonces{account: a}
		address := common.Address(a.GetAddress())
		list = append(list, n)
		calls = append(calls, chain.GetNonce(address, "latest", &n.latest),
			chain.GetNonce(address, "pending", &n.pending),
			chain.GetNonce(address, it.chain.Final, &n.final))
	}
	if len(list) == 0 {
		return nil
	}
	if !it.chain.HasFinal {
		return waiting.For(waiting.RestoreUnsettled,
			"recovering the next nonce of the funding account after a restore: the chain has no final block yet; "+
				"if a custom network cannot finalize without this cluster's keys, "+
				"run the servers with --confirmations 1 until the restore is confirmed")
	}
	if err := it.client.All(ctx, calls...); err != nil {
		return err
	}
	for _, n := range list {
		if w := n.waitReason(); w != nil {
			it.addReason(w)
			continue
		}
		if err := it.recoverNonce(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

const replacementHint = "; after you run keysteward restore confirm, fees are raised up to --max-fee-gwei"

// waitReason returns why the next nonce is not known yet, or nil if it is known.
func (n *nonces) waitReason() *waiting.Reason {
	address := common.Address(n.account.GetAddress())
	next := n.account.GetNextNonce()
	switch {
	case n.pending != n.latest:
		return waiting.For(waiting.RestoreUnsettled,
			"recovering the next nonce of funding account %s after a restore: "+
				"transactions with nonces %d to %d are pending"+replacementHint,
			address, n.latest, n.pending-1)
	case uint64(n.latest) < next:
		return waiting.For(waiting.RestoreUnsettled,
			"recovering the next nonce of funding account %s after a restore: "+
				"the deposit with nonce %d is not included yet; it is sent again"+replacementHint,
			address, n.latest)
	case n.final != n.latest:
		return waiting.For(waiting.RestoreUnsettled,
			"recovering the next nonce of funding account %s after a restore: "+
				"transactions with nonces %d to %d are not final yet",
			address, n.final, n.latest-1)
	}
	return nil
}

func (it *depositIteration) recoverNonce(ctx context.Context, n *nonces) error {
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.SettleAccount{
		ChainId:     n.account.GetChainId(),
		Account:     n.account.GetAddress(),
		NextNonce:   uint64(n.latest),
		BlockNumber: it.chain.Final,
	}))
	if err != nil {
		return fmt.Errorf("record next nonce of funding account 0x%x as %d: %w", n.account.GetAddress(), n.latest, err)
	}
	it.log.Info("funding account nonce recovered", "account", common.Address(n.account.GetAddress()),
		"restored", n.account.GetNextNonce(), "next", uint64(n.latest))
	return nil
}

// reportUnconfirmed tells the operator that deposits are waiting for a restore to be confirmed. It
// does so only when the confirmation is the last missing step of the restore.
func (it *depositIteration) reportUnconfirmed(context.Context) error {
	if view := it.session.View(); view.RestoreOpen() && len(view.RestoreMissing()) == 0 {
		it.addReason(waiting.For(waiting.RestoreUnconfirmed,
			"the restore of a backup is not confirmed: see keysteward restore status"))
	}
	return nil
}

// dropLossClaims filters out the claims that a deposit was lost, as long as a restore is
// unconfirmed. The restored state lacks what the cluster did after the backup, and that alone can
// make a deposit look lost.
func (it *depositIteration) dropLossClaims(claims []claim) []claim {
	if !it.view.RestoreOpen() {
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
