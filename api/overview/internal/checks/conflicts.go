package checks

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var SignatureRefused = &Kind{
	Code: "signature-refused", Severity: critical, Area: wire.AreaKeys,
	Alert: "KeystewardTwoValidators", Runbook: remedyTable,
	When: "a pod asks for a slashable signature, " +
		"or has asked for over a minute to sign with a key that it does not hold",
	Notes: []string{"The item ends 15 minutes after the pod's last request."},
}

// conflictGrace is how long a pod's signing requests may be refused before an attention item
// appears. Brief refusals are normal, because a pod that is being deleted keeps using its
// former keys for a moment.
const conflictGrace = time.Minute

var signingConflicts = Check{Kinds: []*Kind{SignatureRefused}, Find: conflictItems}

// conflictItems returns one item for each pod with a [facts.Conflict], even if several members
// report that pod.
func conflictItems(f *facts.Facts) (items []Item) {
	pods := make(map[string]facts.Conflict)
	for _, report := range f.Reachable() {
		for _, c := range report.Conflicts {
			pod := c.Namespace + "/" + c.Pod + "/" + c.UID
			if other, known := pods[pod]; known {
				c = mergeConflicts(c, other)
			}
			pods[pod] = c
		}
	}
	for _, pod := range slices.Sorted(maps.Keys(pods)) {
		if c := pods[pod]; c.Slashable || c.Last.Sub(c.First) >= conflictGrace {
			items = append(items, conflictItem(f.View, c))
		}
	}
	return items
}

// mergeConflicts combines two conflicts of one pod. A slashable request hides the other kind and
// keeps its own time, because the operator searches the logs of that time for the cause.
func mergeConflicts(a, b facts.Conflict) facts.Conflict {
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

func conflictItem(view *fsm.View, c facts.Conflict) Item {
	it := podItem(SignatureRefused, &fsmpb.Pod{Namespace: c.Namespace, Name: c.Pod}, c.First)
	if c.Pod == "" { // The pod has no allocation and gave only its UID.
		it.Scope = scope.PodWithUID(c.Namespace, c.UID)
		it.Object = c.UID
	}
	it.Text = "Its requests with key " + c.Key + " were refused. Nothing was signed twice."
	it.Title = it.Object + " uses a key that it does not hold"
	it.Action = "Stop the pod, or give it keys of its own."
	if asksForRetiredKey(view, c) {
		it.Action = "The key is retired: remove it from the pod's validator client. Keep the pod running for its other keys."
	}
	if c.Slashable {
		it.Title = it.Object + " asked for a slashable signature"
		it.Action = "Check that only one validator client has the pod's credentials, and check that client's clock " +
			"and beacon node."
	}
	return it
}

// asksForRetiredKey reports whether a pod that still uses the remote signer asks for a retired key
// of its pool.
func asksForRetiredKey(view *fsm.View, c facts.Conflict) bool {
	pubkey, err := validator.ParsePublicKey(c.Key)
	if err != nil {
		return false
	}
	pod := &fsmpb.Pod{Namespace: c.Namespace, Name: c.Pod, Uid: c.UID}
	pool, serves := shares.PoolOfPod(view, pod)
	isRemote := view.PoolPod(pod) != nil || view.Allocation(c.Namespace, c.Pod).GetRemote()
	k := view.Key(pubkey[:])
	return serves && isRemote && k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED && view.PoolOf(k) == pool
}
