package verify

import (
	"slices"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// compareTopUps compares the top-ups that the cluster has recorded with the DepositEvents on the chain. It collects their
// transaction hashes in c.topUps, so that the other checks do not mistake a top-up for a second deposit.
func (c *comparison) compareTopUps(known map[validator.PublicKey]bool) {
	c.topUps = make(map[common.Hash]bool)
	for _, s := range c.books.StakeChanges {
		key, err := validator.ParsePublicKey(s.Operation.Pubkey)
		//nolint:gosec // not negative
		if err == nil && known[key] && s.Operation.Kind == wire.StakeOperationKindTopUp && uint64(s.ChainID) == c.chain.ID {
			c.topUp(key, s)
		}
	}
}

func (c *comparison) topUp(key validator.PublicKey, s wire.StakeChange) {
	at := slices.IndexFunc(c.chain.Events[key], func(e Event) bool {
		return sameHash(s.TxHash, e.TxHash) || slices.ContainsFunc(s.Attempts, func(a wire.Attempt) bool { return sameHash(a.TxHash, e.TxHash) })
	})
	if at < 0 {
		if s.State == wire.StakeChangeStateFinal {
			c.differ(NotOnChain, key, "top-up %s is final in transaction %s, block %d, but has no DepositEvent", s.ID, s.TxHash, s.BlockNumber)
		}
		return
	}
	e := c.chain.Events[key][at]
	c.topUps[e.TxHash] = true
	if uint64(s.Operation.AmountGwei) != e.AmountGwei { //nolint:gosec // not negative
		c.differ(OtherDeposit, key, "top-up %s: recorded %d gwei, on chain %d", s.ID, s.Operation.AmountGwei, e.AmountGwei)
	}
}

// events returns the events of a key, without the cluster's top-ups.
func (c *comparison) events(key validator.PublicKey) []Event {
	return slices.DeleteFunc(slices.Clone(c.chain.Events[key]), func(e Event) bool { return c.topUps[e.TxHash] })
}
