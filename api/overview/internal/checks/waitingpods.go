package checks

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var PodWaiting = &Kind{
	Code: "pod-waiting", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardPodsWait", Runbook: remedyTable,
	When: "a request for keys is an hour old",
}

// requestGrace is how long a pod may wait for keys before an attention item appears. A deposit
// is normally finalized sooner.
const requestGrace = time.Hour

var waitingPods = Check{Kinds: []*Kind{PodWaiting}, Find: waitingPodItems, WithScan: true}

func waitingPodItems(f *facts.Facts) (items []Item) {
	for r := range f.View.Requests() {
		if hasLasted(f, r.GetSinceWallMs(), requestGrace) {
			items = append(items, waitingPodItem(f, r))
		}
	}
	return items
}

func waitingPodItem(f *facts.Facts, r *fsmpb.Request) Item {
	it := podItem(PodWaiting, r.GetPod(), httpserver.Time(r.GetSinceWallMs()))
	it.Title = it.Object + " waits for keys"
	it.Text = fmt.Sprintf("Keys ready: %d of %d.", r.GetReady(), r.GetWant())
	it.Action = "Check why deposits are waiting."
	it.Command = depositsListCommand
	if f.View.AwaitsConfirmation(r) {
		it.Text += " It waits for imported keys."
		it.Action = "Once their old validator has stopped, confirm that with keysteward keys confirm-stopped."
		it.Command = "keysteward keys list --state resting"
	}
	if r.GetBlocked() {
		it.Text = "An earlier pod of this name may still sign with its keys."
		it.Action = "Check why those keys are still in quarantine."
		it.Command = "keysteward assignments"
	}
	return it
}
