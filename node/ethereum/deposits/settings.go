package deposits

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// DepositSettings returns the settings that must be equal on all members: network, contract, fork version, amount and
// withdrawal. The text is empty for a member that cannot pay. Members of different versions compare it, so its format must
// never change.
func (c Config) DepositSettings() string {
	if !c.Pays() {
		return ""
	}
	n := c.Network
	to := ""
	switch c.Withdrawal.Kind {
	case BLS:
		to = "bls"
	case Address:
		to = "0x01:" + common.Address(c.Withdrawal.To).Hex()
	case Compounding:
		to = "0x02:" + common.Address(c.Withdrawal.To).Hex()
	}
	return fmt.Sprintf("network=%s chain-id=%d deposit-contract=%s fork-version=0x%x amount-gwei=%d withdrawal=%s",
		n.Name, n.ChainID, common.Address(n.DepositContract).Hex(), n.ForkVersion, c.AmountGwei, to)
}

// checkSettings returns why the configuration does not allow deposits, nil if it does.
func (p *pass) checkSettings(view *fsm.View) *waiting.Reason {
	if w := p.compareSettings(view); w != nil {
		return w
	}
	if !p.searched(view, p.chain.Genesis) {
		// The search for existing deposits of the seed's keys is not finished. searchSeed reports that wait itself.
		return nil
	}
	return p.checkEarlierDeposits()
}

// compareSettings returns a reason to wait if another member's deposit settings differ from the leader's. Only an operator
// can know which settings are right. Members without settings are ignored, because they make no deposits.
func (p *pass) compareSettings(view *fsm.View) *waiting.Reason {
	ours := p.cfg.DepositSettings()
	self := view.Meta().GetSessionNode()
	var others []string
	for m := range view.Members() {
		// Skip this node itself, because its record in the state may predate its last restart.
		if m.GetNodeId() == self || m.GetDepositSettings() == "" || m.GetDepositSettings() == ours {
			continue
		}
		theirs, here := difference(m.GetDepositSettings(), ours)
		others = append(others, fmt.Sprintf("%s has %q, the leader has %q", m.GetNodeId(), theirs, here))
	}
	if len(others) == 0 {
		return nil
	}
	return waiting.For(waiting.FlagsDiffer,
		"deposit settings differ between nodes: %s (leader: %s): restart the wrong ones with the correct flags",
		strings.Join(others, "; "), self)
}

// difference returns the words that are in only one of the texts.
func difference(a, b string) (onlyA, onlyB string) {
	without := func(text, other string) string {
		words := strings.Fields(other)
		return strings.Join(slices.DeleteFunc(strings.Fields(text), func(word string) bool { return slices.Contains(words, word) }), " ")
	}
	return without(a, b), without(b, a)
}

// checkEarlierDeposits holds back new deposits if the contract received any before --deposit-start-block. The deposit index
// does not cover those earlier deposits. If one of them was for a key of our seed, the cluster would pay for that key again,
// and only an operator can rule that out. While the index is incomplete, the function returns nil, because nothing is signed
// then anyway.
func (p *pass) checkEarlierDeposits() *waiting.Reason {
	cfg := p.cfg
	if !p.indexed || cfg.StartBlock == 0 || cfg.UnusedBefore {
		return nil
	}
	switch deposits, known := p.index.Before(); {
	case !known:
		return waiting.For(waiting.IndexingEvents, "indexing deposits again from block %d", cfg.StartBlock)
	case deposits > 0:
		return waiting.For(waiting.EarlierUnknown, "the deposit contract has %d deposits before --deposit-start-block %d: "+
			"if some are for keys of this seed, these keys would be deposited twice; "+
			"set a block before the first deposit, or 0; if only this cluster used the seed before that block, "+
			"confirm it with --seed-unused-before-start-block",
			deposits, cfg.StartBlock)
	}
	return nil
}
