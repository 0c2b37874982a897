package checks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The cluster does not see what a pod signs with a keystore, so it records the highest epoch that
// any beacon node has reported as justified. The slashing protection file for keystores never has a
// lower source epoch. If the chain's justified epoch is now below that record, as after a chain
// split, a pod that restarts and imports the file cannot attest. fsm/signing_justified.go has the
// rules.

// justifyingEpochs is how far the justified epoch can be behind the head on a healthy chain.
const justifyingEpochs = 2

var keystoreSources = Check{Kinds: []*Kind{SourceNotJustified}, Find: keystoreSourceItems}

// keystoreSourceItems warns that pods with keystores could not attest after a restart, because a
// beacon node has shown a higher justified epoch than the chain has now.
func keystoreSourceItems(f *facts.Facts) []Item {
	chain := f.Outlook.Finality
	highest := f.View.EverJustified()
	// The recorded epoch can be ahead of chain.Justified for harmless reasons: the latter is
	// refreshed less often, and comes from a single beacon node, which may lag. A higher record
	// therefore matters only if that node's chain has stopped justifying. The first
	// comparison is only a shortcut: without a higher record, the scan below would find no pod.
	if highest <= chain.Justified || chain.Head <= chain.Justified+justifyingEpochs {
		return nil
	}
	holders := slices.DeleteFunc(slices.Collect(f.View.Allocations()), (*fsmpb.Allocation).GetRemote)
	signers := "all of these pods followed, including pods that have terminated"
	command := assumed.Command + " --keystores"
	if f.View.HighestJustified() <= chain.Justified {
		// An operator has already confirmed the chain for the cluster's own pods. Only keys that
		// may have had a signer outside the cluster still wait.
		var pool string
		pool, holders = poolWithOutsideSigners(f.View, holders, chain.Justified)
		signers = "the former signers of all keys of pool " + pool + " followed, including signers outside this " +
			"cluster or before a restore"
		command = (&assumed.Pool{Name: pool}).Command()
	}
	if len(holders) == 0 {
		return nil
	}
	var pods []scope.Scope
	for _, a := range holders {
		pods = append(pods, holderScope(f.View.PoolName(a.GetPool()), a.GetPod()))
	}
	return []Item{{
		Kind: SourceNotJustified, Grace: 2 * f.Epoch, Scope: scope.Cluster().AlsoFor(pods...), IsPublic: true,
		Title: "Pods with keystores cannot attest after a restart",
		Text: fmt.Sprintf("A beacon node has reported epoch %d as justified, but the chain has justified only "+
			"epoch %d. A signer may have voted with the higher epoch as its source, so the file written by "+
			"allocate --slashing-protection forbids attestations until the chain justifies that epoch.",
			highest, chain.Justified),
		Action: "Do not restart pods with keystores, and never start one without that file. " +
			"Find out which chain " + signers + ". " +
			"Confirm only if they followed the chain that the servers' beacon nodes follow now: " +
			"a key that has voted on another chain can be slashed.",
		Command: command,
	}}
}

// poolWithOutsideSigners finds keys in keystores that still need the higher source epoch, because a
// signer outside the cluster may have voted with it. It returns the first pool with such keys, and
// the allocations that hold them. It returns only one pool, because an item's command never covers
// more than one.
func poolWithOutsideSigners(
	view *fsm.View, holders []*fsmpb.Allocation, justified uint64,
) (pool string, waiting []*fsmpb.Allocation) {
	waits := func(pubkey []byte) bool { return view.OutsideSource(pubkey) > justified }
	for _, a := range holders {
		at := slices.IndexFunc(a.GetKeys(), waits)
		if at < 0 {
			continue
		}
		name := view.PoolOf(view.Key(a.GetKeys()[at]))
		pool = cmp.Or(pool, name)
		if name == pool {
			waiting = append(waiting, a)
		}
	}
	return pool, waiting
}
