package deposits

import (
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// stalledAfter is how old the head block may get before the chain counts as stalled. It equals 15 beacon chain slots.
const stalledAfter = 3 * time.Minute

// headWatch has the hash of the head block and the time from which its age is counted.
type headWatch struct {
	hash  common.Hash
	since time.Time
}

// watchHead computes the age of the head block. On a public network it uses the block's timestamp. A custom network may
// create blocks only on demand and with arbitrary timestamps. There, the age is how long unfinished transactions have been
// waiting for a new block.
func (p *pass) watchHead() {
	now := p.cfg.Now()
	head := p.chain.Head
	switch {
	case isPublic(p.cfg.Network):
		p.head = headWatch{head.Hash, time.Unix(int64(head.Time), 0)} //nolint:gosec // seconds fit
	case head.Hash != p.head.hash || len(openTransactions(p.view)) == 0:
		p.head = headWatch{head.Hash, now}
	}
	p.chain.headAge = max(0, now.Sub(p.head.since))
	p.metrics.headAge.WithLabelValues().Set(p.chain.headAge.Seconds())
}

// checkHealth returns why no new deposit may be signed, or nil. It checks for a stalled chain, and for a funding account that
// has delegated its code (EIP-7702). Transactions that are already signed are still sent in both cases.
func (p *pass) checkHealth() *waiting.Reason {
	if p.chain.headAge >= stalledAfter {
		// A stalled execution client may not have seen recent deposits, so a key could be paid for twice.
		return waiting.For(waiting.ChainStalled,
			"execution client %s has had no block after %d for %v: check its beacon node, its peers and this node's clock",
			p.client.URL, uint64(p.chain.Head.Number), p.chain.headAge.Round(time.Second))
	}
	if to, delegated := types.ParseDelegation(p.chain.code); delegated {
		return waiting.For(waiting.AccountDelegated, "funding account %s has delegated its code to %s (EIP-7702): that code can spend its ETH "+
			"and use its nonces, and clients accept only one pending transaction: set an account that only Keysteward uses, "+
			"or remove the delegation",
			p.cfg.Funding.Address(), to)
	}
	return nil
}
