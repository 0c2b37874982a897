package verify

import (
	"context"
	"fmt"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Books are a cluster's records about its deposits.
type Books struct {
	Keys     []wire.Key
	Deposits map[validator.PublicKey]wire.Deposit
	Accounts []wire.FundingAccount
	// StakeChanges are top-ups, withdrawals and consolidations.
	StakeChanges []wire.StakeChange
}

// ReadBooks reads all keys, deposits and accounts from the leader. It needs several requests, so a
// concurrent change can make the result inconsistent. [Run] therefore rechecks any difference from
// the chain.
func ReadBooks(ctx context.Context, c *client.Client) (*Books, error) {
	b := &Books{Deposits: make(map[validator.PublicKey]wire.Deposit)}
	first, err := c.DepositPage(ctx, "", "")
	if err != nil {
		return nil, err
	}
	b.Accounts = first.Accounts
	for d, err := range c.Deposits(ctx, "") {
		if err != nil {
			return nil, err
		}
		key, err := validator.ParsePublicKey(d.Pubkey)
		if err != nil {
			return nil, fmt.Errorf("deposits: %w", err)
		}
		b.Deposits[key] = d
	}
	for k, err := range c.Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		b.Keys = append(b.Keys, k)
	}
	for s, err := range c.StakeChanges(ctx) {
		if err != nil {
			return nil, err
		}
		b.StakeChanges = append(b.StakeChanges, s)
	}
	return b, nil
}

func (b *Books) keys() (map[validator.PublicKey]bool, error) {
	keys := make(map[validator.PublicKey]bool, len(b.Keys))
	for _, k := range b.Keys {
		key, err := validator.ParsePublicKey(k.Pubkey)
		if err != nil {
			return nil, fmt.Errorf("keys: %w", err)
		}
		keys[key] = true
	}
	for key := range b.Deposits {
		keys[key] = true
	}
	return keys, nil
}

// addresses returns all funding accounts on a chain.
func (b *Books) addresses(chainID uint64) []common.Address {
	var all []common.Address
	for _, a := range b.Accounts {
		if uint64(a.ChainID) == chainID { //nolint:gosec // the API's chain IDs are not negative
			all = append(all, common.HexToAddress(a.Address))
		}
	}
	return all
}

// retired returns the retired keys, each with the reason for its retirement.
func (b *Books) retired() map[validator.PublicKey]string {
	retired := make(map[validator.PublicKey]string)
	for _, k := range b.Keys {
		if key, err := validator.ParsePublicKey(k.Pubkey); err == nil && k.State == wire.KeyStateRetired {
			retired[key] = k.RetiredReason
		}
	}
	return retired
}
