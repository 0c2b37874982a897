package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var ChainWithoutBlocks = &Kind{
	Code: "chain-without-blocks", Severity: warning, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: "the-chain-has-no-blocks",
	When: "a custom network has no blocks one epoch after genesis, or has no recent blocks while keys are waiting " +
		"for the activity check or after a restore",
}

// epochsAfterRestore is how long the remote signer may still refuse duties after a restore was
// confirmed.
const epochsAfterRestore = 3

var chainStandstill = Check{Kinds: []*Kind{ChainWithoutBlocks}, Find: standstillItems}

// standstillItems says that the chain has no blocks, if the cluster's own keys may be the reason.
func standstillItems(f *facts.Facts) []Item {
	if f.Standstill == nil {
		return nil
	}
	neverStarted := f.Standstill.Head == 0 && f.Standstill.Overdue
	confirmed := time.UnixMilli(f.View.Meta().GetRestore().GetConfirmedWallMs())
	signerWaits := f.View.RestoreOpen() || f.At.Before(confirmed.Add(epochsAfterRestore*f.Epoch))
	if !neverStarted && f.UncheckedKeys == 0 && !signerWaits {
		return nil
	}
	const adviceCompareNodes = "Compare with another beacon node, because yours may be stuck. " +
		"If the chain needs these keys to produce blocks, make sure that no other validator has them: " +
		"a key that signs in two places is slashed. Then "
	it := Item{
		Kind: ChainWithoutBlocks, Scope: scope.Everyone(), IsPublic: true, Title: "The chain has no blocks",
		Text: withReason("Genesis was at "+f.Genesis.UTC().Format(ForkTimeLayout), f.Standstill.String()),
		Action: "Check that the genesis validators are running, and that the beacon node has peers and an " +
			"execution client. A validator client cannot attest if it imports a file that allocate " +
			"--slashing-protection writes now: see the runbook.",
	}
	switch {
	case f.View.RestoreOpen():
		it.Text = withReason("Cannot check whether the restored keys are signing elsewhere", f.Standstill.String())
		it.Action = adviceCompareNodes + "run keysteward restore confirm with --without-chain-check."
	case f.UncheckedKeys > 0:
		it.Text = withReason(
			"Cannot finish the activity check for "+format.Plural(f.UncheckedKeys, "key")+" in quarantine",
			f.Standstill.String())
		it.Action = adviceCompareNodes + "repeat keysteward keys confirm-stopped with --without-chain-check."
	case f.Standstill.Head > 0:
		it.Text = withReason("The restore was just confirmed", f.Standstill.String())
		it.Action = "If the chain needs this cluster's keys to produce blocks, wait: they sign within three epochs " +
			"of the confirmation. Otherwise compare with another beacon node, because yours may be stuck."
	}
	return []Item{it}
}

// findStandstill explains items by a chain that produces no blocks. That is only a guess, because
// beacon nodes that are all stuck look the same.
func findStandstill(f *causeFacts) explainer {
	if f.list.First(ChainWithoutBlocks) == nil {
		return nil
	}
	return func(it *Item) explanation {
		if it.Kind == BeaconNode && it.Reason != reasonBehind {
			return explanation{}
		}
		return explanation{sentence: "The chain itself may have no blocks: compare with another beacon node."}
	}
}
