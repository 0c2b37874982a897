package deposits

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// DepositSettings returns the settings that must be equal on all members: network, contract, fork
// version, amount and withdrawal. The text is empty for a member that cannot pay. Members of
// different versions compare it, so its format must never change.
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
func (it *depositIteration) checkSettings(view *fsm.View) *waiting.Reason {
	if w := it.compareSettings(view); w != nil {
		return w
	}
	if !it.isSeedSearched(view, it.chain.Genesis) {
		// The search for existing deposits of the seed's keys is not finished. searchSeed reports
		// that wait itself.
		return nil
	}
	return it.checkEarlierDeposits()
}

// compareSettings returns a reason to wait if another member's deposit settings differ from the
// leader's. Only an operator can know which settings are right. Members without settings are
// ignored, because they make no deposits.
func (it *depositIteration) compareSettings(view *fsm.View) *waiting.Reason {
	ours := it.cfg.DepositSettings()
	self := view.Meta().GetSessionNode()
	var others []string
	for m := range view.Members() {
		// Skip this node itself, because its record in the state may predate its last restart.
		if m.GetNodeId() == self || m.GetDepositSettings() == "" || m.GetDepositSettings() == ours {
			continue
		}
		theirs, here := settingsDifference(m.GetDepositSettings(), ours)
		others = append(others, fmt.Sprintf("%s has %q, the leader has %q", m.GetNodeId(), theirs, here))
	}
	if len(others) == 0 {
		return nil
	}
	return waiting.For(waiting.FlagsDiffer,
		"deposit settings differ between nodes: %s (leader: %s): restart the misconfigured nodes with the correct "+
			"flags",
		strings.Join(others, "; "), self)
}

// settingsDifference returns the words that are in only one of the texts.
func settingsDifference(a, b string) (onlyA, onlyB string) {
	subtract := func(text, other string) string {
		words := strings.Fields(other)
		return strings.Join(slices.DeleteFunc(strings.Fields(text), func(word string) bool {
			return slices.Contains(words, word)
		}), " ")
	}
	return subtract(a, b), subtract(b, a)
}

// checkEarlierDeposits holds back new deposits if the contract received any before
// --deposit-start-block. The deposit index does not cover those earlier deposits. If one of them
// was for a key of our seed, the cluster would pay for that key again, and only an operator can
// rule that out. While the index is incomplete, the function returns nil, because nothing is signed
// then anyway.
func (it *depositIteration) checkEarlierDeposits() *waiting.Reason {
	cfg := it.cfg
	if !it.indexed || cfg.StartBlock == 0 || cfg.UnusedBefore {
		return nil
	}
	switch deposits, known := it.index.Before(); {
	case !known:
		return waiting.For(waiting.IndexingEvents, "indexing deposits again from block %d", cfg.StartBlock)
	case deposits > 0:
		return waiting.For(waiting.EarlierUnknown, "the deposit contract has %d deposits before "+
			"--deposit-start-block %d: if any of them are for keys of this seed, those keys would be "+
			"deposited twice. Set the start block to a block before the first deposit, or to 0. If only this "+
			"cluster used the seed before the start block, confirm that with --seed-unused-before-start-block",
			deposits, cfg.StartBlock)
	}
	return nil
}
