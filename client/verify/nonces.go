package verify

import (
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
)

// nonceUse describes what a nonce was used for, according to the cluster's records.
type nonceUse struct {
	// pubkey is the key of the deposit. It is empty if no deposit used the nonce.
	pubkey  string
	deposit wire.Deposit      // deposit is set if a deposit's current transactions have this nonce.
	current bool              // current reports whether deposit is set.
	lost    bool              // lost is set if a deposit tried this nonce earlier, without success.
	state   wire.DepositState // state is a copy of deposit.State.
	change  wire.StakeChange  // change is set if a stake change used the nonce.
}

// compareAccount checks every nonce of a funding account, from its first deposit on.
func (c *comparison) compareAccount(a wire.FundingAccount) {
	uses := c.nonceUses(a)
	used := int64(c.chain.Nonces[common.HexToAddress(a.Address)]) //nolint:gosec // nonces are below 2^63
	for nonce := a.FirstNonce; nonce < a.NextNonce; nonce++ {
		switch recorded := uses[nonce]; {
		case len(recorded) == 0:
			c.addNonceDifference(Unexplained, a, nonce, "belongs to no deposit and was not skipped")
		case len(recorded) > 1:
			c.addNonceDifference(Unexplained, a, nonce, "belongs to %s and to %s",
				describeNonceUse(recorded[0]), describeNonceUse(recorded[1]))
		default:
			c.compareNonceUse(a, nonce, recorded[0], nonce < used)
		}
	}
	if used > a.NextNonce {
		c.addNonceDifference(ForeignTransaction, a, a.NextNonce,
			"the account has %d transactions on chain, but the cluster made only those up to nonce %d",
			used, a.NextNonce-1)
	}
}

// compareNonceUse compares the recorded use of a nonce with the chain.
func (c *comparison) compareNonceUse(a wire.FundingAccount, nonce int64, u nonceUse, onChain bool) {
	included := u.state == wire.DepositStateMined || u.state == wire.DepositStateFinal
	switch {
	case u.change.State == wire.StakeChangeStatePending:
	case !onChain && (included || u.lost || !u.current):
		c.addNonceDifference(Unexplained, a, nonce, "recorded as used by %s, but not used on chain",
			describeNonceUse(u))
	case onChain && u.current && !included && !c.isIncluded(u.deposit):
		c.addNonceDifference(ForeignTransaction, a, nonce,
			"used on chain by a transaction that does not belong to the deposit for %s", u.pubkey)
	}
}

// isIncluded reports whether one of the transactions that were sent for the deposit has a
// DepositEvent on the chain.
func (c *comparison) isIncluded(d wire.Deposit) bool {
	for _, attempt := range d.Attempts {
		if _, ok := c.chain.Transactions[common.HexToHash(attempt.TxHash)]; ok {
			return true
		}
	}
	return false
}

func (c *comparison) addNonceDifference(kind Kind, a wire.FundingAccount, nonce int64, format string, args ...any) {
	c.found = append(c.found, Difference{
		Kind: kind, Account: a.Address, Nonce: nonce, Detail: fmt.Sprintf(format, args...),
	})
}

// nonceUses returns the recorded uses of each nonce of an account.
func (c *comparison) nonceUses(a wire.FundingAccount) map[int64][]nonceUse {
	uses := make(map[int64][]nonceUse)
	for _, d := range c.records.Deposits {
		if len(d.Attempts) > 0 && d.ChainID == a.ChainID && strings.EqualFold(d.Account, a.Address) {
			uses[d.Nonce] = append(uses[d.Nonce], nonceUse{pubkey: d.Pubkey, deposit: d, current: true, state: d.State})
		}
		last := int64(-1)
		for _, l := range d.Losses {
			if l.Nonce != last && l.ChainID == a.ChainID && strings.EqualFold(l.Account, a.Address) {
				// All attempts with one nonce are lost together, so they count as one use.
				uses[l.Nonce] = append(uses[l.Nonce], nonceUse{pubkey: d.Pubkey, lost: true})
				last = l.Nonce
			}
		}
	}
	for _, s := range c.records.StakeChanges {
		if len(s.Attempts) > 0 && s.ChainID == a.ChainID && strings.EqualFold(s.Account, a.Address) {
			uses[s.Attempts[0].Nonce] = append(uses[s.Attempts[0].Nonce], nonceUse{change: s})
		}
	}
	for _, r := range a.GivenUp {
		for nonce := r.First; nonce <= r.Last; nonce++ {
			uses[nonce] = append(uses[nonce], nonceUse{})
		}
	}
	return uses
}

func describeNonceUse(u nonceUse) string {
	if u.change.ID != "" {
		return "stake change " + u.change.ID
	}
	if u.pubkey == "" {
		return "another party (skipped)"
	}
	return "the deposit for " + u.pubkey
}
