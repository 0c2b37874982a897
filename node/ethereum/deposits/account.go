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

// openAccount records the funding account and its next nonce, unless the state already has the
// account. It waits until the account has no pending transactions, because the next nonce is
// uncertain until then.
func (it *depositIteration) openAccount(ctx context.Context) error {
	if it.account(it.view) != nil || !it.cfg.Pays() {
		return nil
	}
	address := it.cfg.Funding.Address()
	if it.chain.pending != it.chain.latest {
		return waiting.For(waiting.PendingTransactions, "funding account %s has %d pending transactions: "+
			"deposits start when they are included; after that no other program may use this account",
			address, it.chain.pending-it.chain.latest)
	}
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{
			ChainId: it.cfg.Network.ChainID, GenesisHash: it.chain.Genesis.Hash[:],
			Address: address[:], NextNonce: it.chain.latest,
		},
	}))
	if err != nil {
		return fmt.Errorf("record funding account %s: %w", address, err)
	}
	return nil
}

// account returns the funding account's record, or nil before openAccount.
func (c *Controller) account(view *fsm.View) *fsmpb.Account {
	address := c.cfg.Funding.Address()
	return view.Account(c.cfg.Network.ChainID, address[:])
}

// isOwnTransaction reports whether the transaction was signed by the funding account on this chain.
func (it *depositIteration) isOwnTransaction(d transaction) bool {
	return it.isForThisChain(d) && [20]byte(d.GetAccount()) == it.cfg.Funding.Address()
}

// isForThisChain reports whether the transaction was signed for this chain.
func (it *depositIteration) isForThisChain(d transaction) bool {
	return d.GetChainId() == it.cfg.Network.ChainID && len(d.GetAccount()) == 20
}

// otherAccounts returns calls that read the nonces of former funding accounts. It includes only
// accounts with transactions that are not final yet. The calls store their results in the returned
// map.
func (it *depositIteration) otherAccounts() (map[common.Address]*hexutil.Uint64, []rpc.BatchElem) {
	used := make(map[common.Address]*hexutil.Uint64)
	var calls []rpc.BatchElem
	for _, d := range openTransactions(it.view) {
		if !it.isForThisChain(d) || it.isOwnTransaction(d) || used[common.Address(d.GetAccount())] != nil {
			continue
		}
		account := common.Address(d.GetAccount())
		used[account] = new(hexutil.Uint64)
		calls = append(calls, chain.GetNonce(account, "latest", used[account]))
	}
	return used, calls
}

// checkNonces returns a reason to wait if the funding account's nonces on the chain contradict the
// state. The state was read before the chain, and only this leader signs transactions. So if the
// chain has a higher nonce than the state, another program has used the account.
func (it *depositIteration) checkNonces() *waiting.Reason {
	account := it.account(it.view)
	if account == nil {
		return nil
	}
	address := it.cfg.Funding.Address()
	next := account.GetNextNonce()
	if it.chain.latest > next {
		return it.foreignNonceReason(account)
	}
	if it.chain.pending > next {
		return waiting.For(waiting.ForeignTransaction, "another program uses funding account %s: it has a pending "+
			"transaction with nonce %d, and the next deposit has nonce %d. When that transaction is "+
			"included, run keysteward deposits resume, or set an account that only Keysteward uses "+
			"(--funding-keystore)",
			address, it.chain.pending-1, next)
	}
	// Detect a chain that was reset. The cluster has signed transactions for the nonces from
	// it.chain.latest up to next-1, but the chain has not used these nonces. So each of them must
	// belong to a transaction that is not final yet. If one does not, the chain has lost a
	// transaction that the cluster recorded as final.
	open := make(map[uint64]bool)
	for _, d := range openTransactions(it.view) {
		if it.isOwnTransaction(d) {
			for _, a := range d.GetAttempts() {
				open[a.GetNonce()] = true
			}
		}
	}
	for nonce := it.chain.latest; nonce < next; nonce++ {
		if !open[nonce] {
			return waiting.For(waiting.ChainReset, "the finalized transaction "+
				"of funding account %s with nonce %d is missing: "+
				"the chain was reset, or --execution-rpc leads to another chain", address, nonce)
		}
	}
	return nil
}
