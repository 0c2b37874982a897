package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// justifyingEpochs is how far the justified epoch can be behind the head while a chain justifies.
const justifyingEpochs = 2

// keystoreSourceItems warns that pods with keystores could not attest after a restart, because a
// beacon node has shown a higher justified epoch than the chain has now.
func (ov *fullOverview) keystoreSourceItems(view *fsm.View, epoch time.Duration) []item {
	chain := ov.outlook.Finality
	highest := view.EverJustified()
	// The outlook is read less often than the record, and from one beacon node, which may lag. So a
	// higher record means something only if that node's chain has stopped justifying.
	if highest <= chain.Justified || chain.Head <= chain.Justified+justifyingEpochs {
		return nil
	}
	holders := slices.DeleteFunc(slices.Collect(view.Allocations()), (*fsmpb.Allocation).GetRemote)
	signers := "all of them followed, including those that have ended"
	command := assumed.Command + " --keystores"
	if view.HighestJustified() <= chain.Justified {
		var pool string
		pool, holders = waitForOutsideSigners(view, holders, chain.Justified)
		signers = "the former signers of all keys of pool " + pool + " followed, " +
			"also outside this cluster and before a restore"
		command = (&assumed.Pool{Name: pool}).Command()
	}
	if len(holders) == 0 {
		return nil
	}
	concerns := func(c *access.Caller) bool {
		return slices.ContainsFunc(holders, func(a *fsmpb.Allocation) bool {
			pool := view.PoolName(a.GetPool())
			sees := c.InPool(pool) && c.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName())
			return sees || c.HasPool(pool)
		})
	}
	return []item{{
		kind: attention.SourceNotJustified, grace: 2 * epoch, visibleToLimited: concerns,
		title: "Pods with keystores cannot attest after a restart",
		text: fmt.Sprintf("A beacon node has called epoch %d justified, but the chain has justified "+
			"only epoch %d. A signer may have voted with the higher source, so the file of allocate "+
			"--slashing-protection forbids attestations until the chain justifies it.",
			highest, chain.Justified),
		action: "Do not restart pods with keystores, and never start one without that file. " +
			"Find out which chain " + signers + ". " +
			"Only if it was that of the servers' beacon nodes now, confirm it: " +
			"a key that has voted on another chain can be slashed.",
		command: command,
	}}
}

// waitForOutsideSigners returns the first pool whose keystores keep the former record, and those of
// its pods that hold them. The command of an item never covers more than one pool.
func waitForOutsideSigners(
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
