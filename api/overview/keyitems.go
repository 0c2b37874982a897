package overview

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
	"github.com/keysteward/keysteward/node/shell"
)

const (
	// quarantineGrace is how long quarantined keys may wait for proof that their pod has stopped.
	// After that time, an attention item appears. A pod normally terminates sooner.
	quarantineGrace = 2 * time.Minute
	// requestGrace is how long a pod may wait for keys before an attention item appears. A deposit
	// is normally finalized sooner.
	requestGrace = time.Hour
	// conflictGrace is how long a pod's signing requests may be refused before an attention item
	// appears. Brief refusals are normal, because a pod that is being deleted keeps using its
	// former keys for a moment.
	conflictGrace = time.Minute
)

func podItem(kind *attention.Kind, p *fsmpb.Pod, since time.Time) item {
	return item{
		kind:             kind,
		object:           p.FullName(),
		since:            since,
		visibleToLimited: seesPod(p.GetNamespace(), p.GetName()),
	}
}

func (sc *stateScan) checkQuarantine(a *fsmpb.Allocation) {
	lacksProof := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING && a.GetProof() == nil
	if !lacksProof || !sc.hasLasted(a.GetSinceWallMs(), quarantineGrace) {
		return
	}
	p := a.GetPod()
	it := podItem(attention.QuarantineUnproven, p, httpserver.Time(a.GetSinceWallMs()))
	it.title = "Keys of " + it.object + " stay in quarantine"
	it.text = withReason(
		format.Plural(len(a.GetKeys()), "key")+" cannot be reassigned without proof that the pod has terminated",
		a.GetDetail())
	if a.GetCode() == podproof.CodeRestored {
		it.action = "Restart the pod: its next request ends the quarantine. " +
			"If it no longer runs, see the runbook: Restore a backup."
	} else {
		it.action = "Stop the validator permanently, then confirm it. If it still runs, its keys are slashed."
		it.command = "keysteward release --confirm-stopped " +
			shell.Join("--namespace", p.GetNamespace(), "--pod", p.GetName(), "--pod-uid", p.GetUid())
	}
	sc.scanItems = append(sc.scanItems, it)
}

func (sc *stateScan) checkRequest(r *fsmpb.Request) {
	if !sc.hasLasted(r.GetSinceWallMs(), requestGrace) {
		return
	}
	it := podItem(attention.PodWaiting, r.GetPod(), httpserver.Time(r.GetSinceWallMs()))
	it.title = it.object + " waits for keys"
	it.text = fmt.Sprintf("Keys ready: %d of %d.", r.GetReady(), r.GetWant())
	it.action = "Check why deposits wait."
	it.command = depositsListCommand
	if r.GetBlocked() {
		it.text = "An earlier pod of this name may still sign with its keys."
		it.action = "Check what ends their quarantine."
		it.command = "keysteward assignments"
	}
	sc.scanItems = append(sc.scanItems, it)
}

func (ov *fullOverview) unconfirmedItems() []item {
	if ov.unconfirmedKeys == 0 {
		return nil
	}
	it := item{
		kind: attention.KeysUnconfirmed, title: "Keys wait for a confirmation",
		text: format.Plural(ov.unconfirmedKeys, "imported or adopted key") +
			" cannot be assigned: another validator may still sign.",
		action: "Stop that validator permanently, then run keysteward keys confirm-stopped. " +
			"If it still runs, the keys are slashed.",
		command: "keysteward keys list --state resting",
	}
	if ov.genesisKeys > 0 {
		it.text += " They include " + format.Plural(ov.genesisKeys, "genesis validator") +
			", in quarantine until you confirm."
		it.action += " Name your own keys as seed:FIRST-LAST, " +
			"and retire those of other teams with keysteward keys retire --force."
	}
	if ov.genesisKeys > 0 && ov.reports[ov.cluster.Leader].WithoutExecution {
		it.text += " Validators that were deposited later cannot be found without an execution client."
	}
	return []item{it}
}

// conflictItems returns one item for each pod with a [Conflict], even if several members report
// that pod.
func (ov *fullOverview) conflictItems() (items []item) {
	pods := make(map[string]Conflict)
	for _, m := range ov.cluster.Members {
		// Skip an unreachable member. Its last report is never replaced, so the conflicts in it
		// would never expire.
		if m.State == wire.MemberStateUnreachable {
			continue
		}
		for _, c := range ov.reports[m.ID].Conflicts {
			pod := c.Namespace + "/" + c.Pod + "/" + c.UID
			if other, known := pods[pod]; known {
				c = mergeConflicts(c, other)
			}
			pods[pod] = c
		}
	}
	for _, pod := range slices.Sorted(maps.Keys(pods)) {
		if c := pods[pod]; c.Slashable || c.Last.Sub(c.First) >= conflictGrace {
			items = append(items, conflictItem(c))
		}
	}
	return items
}

// mergeConflicts combines two conflicts of one pod. A slashable request hides the other kind and
// keeps its own time, because the operator searches the logs of that time for the cause.
func mergeConflicts(a, b Conflict) Conflict {
	if a.Slashable != b.Slashable {
		if a.Slashable {
			return a
		}
		return b
	}
	if b.First.Before(a.First) {
		a, b = b, a
	}
	if b.Last.After(a.Last) {
		a.Last = b.Last
	}
	return a
}

func conflictItem(c Conflict) item {
	it := podItem(attention.SignatureRefused, &fsmpb.Pod{Namespace: c.Namespace, Name: c.Pod}, c.First)
	if c.Pod == "" { // The pod has no allocation and gave only its UID.
		it.object = c.UID
	}
	it.text = "Its requests with key " + c.Key + " were refused. Nothing was signed twice."
	it.title = it.object + " uses a key that it does not hold"
	it.action = "Stop the pod, or give it keys of its own."
	if c.Slashable {
		it.title = it.object + " asked for a slashable signature"
		it.action = "Check that only one validator client has its credentials, and check its clock and beacon node."
	}
	return it
}
