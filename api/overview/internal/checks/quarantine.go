package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
	"github.com/keysteward/keysteward/node/shell"
)

var QuarantineUnproven = &Kind{
	Code: "quarantine-unproven", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardKeysRest", Runbook: "keys-stay-in-quarantine",
	When: "keys have been quarantined for 2 minutes without proof of termination",
}

// quarantineGrace is how long quarantined keys may wait for proof that their pod has stopped.
// After that time, an attention item appears. A pod normally terminates sooner.
const quarantineGrace = 2 * time.Minute

var unprovenQuarantines = Check{Kinds: []*Kind{QuarantineUnproven}, Find: quarantineItems, WithScan: true}

func quarantineItems(f *facts.Facts) (items []Item) {
	if f.View.RestoreOpen() { // The item about the restore covers all pods.
		return nil
	}
	for a := range f.View.Allocations() {
		lacksProof := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING && a.GetProof() == nil
		if lacksProof && hasLasted(f, a.GetSinceWallMs(), quarantineGrace) {
			items = append(items, quarantineItem(a))
		}
	}
	return items
}

func quarantineItem(a *fsmpb.Allocation) Item {
	p := a.GetPod()
	it := podItem(QuarantineUnproven, p, httpserver.Time(a.GetSinceWallMs()))
	it.Title = "Keys of " + it.Object + " stay in quarantine"
	it.Text = withReason(
		format.Plural(len(a.GetKeys()), "key")+" cannot be reassigned without proof that the pod has terminated",
		a.GetDetail())
	if a.GetCode() == podproof.CodeRestored {
		it.Action = "Restart the pod: its next request ends the quarantine. " +
			"If it no longer runs, see the runbook: Restore a backup."
	} else {
		it.Action = "Stop the validator permanently, then confirm that it is stopped. " +
			"If it still runs, its keys are slashed."
		it.Command = "keysteward release --confirm-stopped " +
			shell.Join("--namespace", p.GetNamespace(), "--pod", p.GetName(), "--pod-uid", p.GetUid())
	}
	return it
}
