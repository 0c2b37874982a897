package overview

import (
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
func (s *snapshot) keystoreSourceItems(view *fsm.View, epoch time.Duration) []item {
	chain := s.outlook.Finality
	highest := view.HighestJustified()
	// The outlook is read less often than the record, and from one beacon node, which may lag. So a
	// higher record means something only if that node's chain has stopped justifying.
	if highest <= chain.Justified || chain.Head <= chain.Justified+justifyingEpochs {
		return nil
	}
	holders := slices.DeleteFunc(slices.Collect(view.Allocations()), (*fsmpb.Allocation).GetRemote)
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
		kind: attention.SourceNotJustified, grace: 2 * epoch, concerns: concerns,
		title: "Pods with keystores cannot attest after a restart",
		text: fmt.Sprintf("A beacon node has called epoch %d justified, but the chain has justified "+
			"only epoch %d. A pod may have voted with the higher source, so the file of allocate "+
			"--slashing-protection forbids attestations until the chain justifies it.",
			highest, chain.Justified),
		action: "Do not restart pods with keystores, and never start one without that file. " +
			"Find out which chain all of them followed, including those that have ended. " +
			"Only if it was that of the servers' beacon nodes now, confirm it: " +
			"a key that has voted on another chain can be slashed.",
		command: assumed.Command + " --keystores",
	}}
}
