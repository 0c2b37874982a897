package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

// firstBlockGrace is how long after genesis the execution chain may take to show its first block.
const firstBlockGrace = time.Minute

// epochsAfterRestore is how long the remote signer may still refuse duties after a restore was
// confirmed.
const epochsAfterRestore = 3

// reasonBehind marks the item about a beacon node whose head is old.
const reasonBehind = "behind"

func isBeforeGenesis(f *causeFacts) bool { return f.at.Before(f.genesis) }

func awaitsFirstBlock(f *causeFacts) bool {
	stalled := waiting.Code(f.view.DepositStatus().GetCode()) == waiting.ChainStalled
	return stalled && f.at.Before(f.genesis.Add(firstBlockGrace))
}

// findStandstill explains items by a chain that produces no blocks. That is only a guess, because
// beacon nodes that are all stuck look the same.
func findStandstill(f *causeFacts) explainer {
	if f.firstItem(attention.ChainWithoutBlocks) == nil {
		return nil
	}
	return func(it *item) explanation {
		if it.kind == attention.BeaconNode && it.reason != reasonBehind {
			return explanation{}
		}
		return explanation{sentence: "The chain itself may have no blocks: compare with another beacon node."}
	}
}

// resetDelay is how long a reset of the network (a new genesis) can have effects before the members
// have reported it.
const resetDelay = 30 * time.Second

// findReset explains items by a reset of the network, if the reset has made the leader stop signing
// and paying.
func findReset(f *causeFacts) explainer {
	own := f.firstItem(attention.NetworkReset)
	leader := f.reports[f.cluster.Leader].OtherGenesis
	if own == nil || leader == nil || !leader.Stops {
		return nil
	}
	return f.exceptKeystores(explanation{
		sentence: "The leader's beacon nodes have another genesis time, so the cluster signs and pays nothing.",
		began:    own.since.Add(-resetDelay), standIn: own,
	})
}

// standstillItems says that the chain has no blocks, if the cluster's own keys may be the reason.
func (ov *fullOverview) standstillItems(view *fsm.View, epoch time.Duration) []item {
	if ov.standstill == nil {
		return nil
	}
	neverStarted := ov.standstill.Head == 0 && ov.standstill.Overdue
	confirmed := time.UnixMilli(view.Meta().GetRestore().GetConfirmedWallMs())
	signerWaits := view.RestoreOpen() || ov.at.Before(confirmed.Add(epochsAfterRestore*epoch))
	if !neverStarted && ov.uncheckedKeys == 0 && !signerWaits {
		return nil
	}
	const adviceCompareNodes = "Compare with another beacon node, because yours may be stuck. " +
		"If the blocks must come from these keys, make sure that no other validator has them: " +
		"a key that signs in two places is slashed. Then "
	it := item{
		kind: attention.ChainWithoutBlocks, visibleToLimited: allCallers, title: "The chain has no blocks",
		text: withReason("Genesis was at "+ov.genesis.UTC().Format(forkTimeLayout), ov.standstill.String()),
		action: "Check that the validators of the genesis state run, " +
			"and that the beacon node has peers and an execution client. A client that now " +
			"imports the file of allocate --slashing-protection cannot attest: see the runbook.",
	}
	switch {
	case view.RestoreOpen():
		it.text = withReason("The restore cannot be checked for keys that sign elsewhere", ov.standstill.String())
		it.action = adviceCompareNodes + "run keysteward restore confirm with --without-chain-check."
	case ov.uncheckedKeys > 0:
		it.text = withReason(
			"The check for activity of "+format.Plural(ov.uncheckedKeys, "key")+" in quarantine cannot end",
			ov.standstill.String())
		it.action = adviceCompareNodes + "repeat keysteward keys confirm-stopped with --without-chain-check."
	case ov.standstill.Head > 0:
		it.text = withReason("The restore was just confirmed", ov.standstill.String())
		it.action = "If the blocks must come from this cluster's keys, wait: " +
			"they sign within three epochs of the confirmation. " +
			"Otherwise compare with another beacon node, because yours may be stuck."
	}
	return []item{it}
}

// resetItems reports beacon nodes that have another genesis time. It returns one item for all
// members, because they usually share their beacon nodes.
func (ov *fullOverview) resetItems() []item {
	var answers []string
	var expected uint64
	allDiffer := true
	stops := false
	for _, m := range ov.cluster.Members {
		r := ov.reports[m.ID]
		if m.State == wire.MemberStateUnreachable || r.ID == "" {
			continue
		}
		o := cmp.Or(r.OtherGenesis, &beacon.OtherGenesis{})
		for _, n := range o.Nodes {
			answers = append(answers, fmt.Sprintf("%s has %d", n.Host, n.Time))
		}
		expected = cmp.Or(expected, o.Expected)
		allDiffer = allDiffer && o.All
		stops = stops || o.Stops
	}
	if len(answers) == 0 {
		return nil
	}
	slices.Sort(answers)
	it := item{
		kind: attention.NetworkReset, title: "A beacon node has another genesis time",
		text: fmt.Sprintf("The cluster has genesis time %d, but beacon node %s.",
			expected, strings.Join(slices.Compact(answers), ", and ")),
		action: "If the network was reset, create a new cluster: " +
			"signing histories and deposits belong to the former chain. " +
			"Otherwise correct the beacon node. Only if the cluster's time is wrong, " +
			"run keysteward cluster set-network --genesis-time.",
	}
	if allDiffer {
		it.title = "The network was reset"
		it.visibleToLimited = allCallers
	}
	if stops {
		it.text += " Members whose beacon nodes all differ sign, pay and hand out nothing."
	} else {
		it.text += " Such a beacon node is not used."
	}
	return []item{it}
}
