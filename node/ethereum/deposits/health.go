package deposits

import (
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// stalledAfter is how old the head block may get before the chain counts as stalled. It equals 15
// beacon chain slots.
const stalledAfter = 3 * time.Minute

// headWatch has the hash of the head block and the time from which its age is counted.
type headWatch struct {
	hash  common.Hash
	since time.Time
}

// watchHead computes the age of the head block. On a public network it uses the block's timestamp.
// A custom network may create blocks only on demand and with arbitrary timestamps. There, the age
// is how long unfinished transactions have been waiting for a new block.
func (it *depositIteration) watchHead() {
	now := it.cfg.Now()
	head := it.chain.Head
	switch {
	case isPublic(it.cfg.Network):
		it.head = headWatch{head.Hash, time.Unix(int64(head.Time), 0)} //nolint:gosec // seconds fit
	case head.Hash != it.head.hash || len(openTransactions(it.view)) == 0:
		it.head = headWatch{head.Hash, now}
	}
	it.chain.headAge = max(0, now.Sub(it.head.since))
	it.metrics.headAge.WithLabelValues().Set(it.chain.headAge.Seconds())
}

// checkHealth returns why no new deposit may be signed, or nil. It checks for a stalled chain, and
// for a funding account that has delegated its code (EIP-7702). Transactions that are already
// signed are still sent in both cases.
func (it *depositIteration) checkHealth() *waiting.Reason {
	if it.chain.headAge >= stalledAfter {
		// A stalled execution client may not have seen recent deposits, so a key could be paid for
		// twice.
		return waiting.For(waiting.ChainStalled,
			"execution client %s has been at block %d for %v: check its beacon node, its peers and this node's clock",
			it.client.URL, uint64(it.chain.Head.Number), it.chain.headAge.Round(time.Second))
	}
	if to, delegated := types.ParseDelegation(it.chain.code); delegated {
		return waiting.For(waiting.AccountDelegated, "funding account %s has delegated its code to %s (EIP-7702). "+
			"That code can spend the account's ETH and use its nonces, and execution clients accept only one "+
			"pending transaction from such an account. Set an account that only Keysteward uses, or remove "+
			"the delegation",
			it.cfg.Funding.Address(), to)
	}
	return nil
}
