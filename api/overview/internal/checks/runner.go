package checks

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
)

// Runner runs the checks, and remembers how long each problem has lasted. The zero value is ready.
// It is not safe for concurrent use.
type Runner struct {
	firstSeen map[itemID]facts.Sighting
	// relayed has those of firstSeen whose kinds are in relayedKinds.
	relayed map[string]facts.Sighting
	// podPools has the pools of the pods that the last run's items were about.
	podPools map[string]string
	outage   lastOutage
	// scanItems came from scan. scanCost counts them, including those that were ruled out.
	scan      *facts.Scan
	scanItems []Item
	scanCost  int
}

// relayedKinds has the kinds whose start members tell each other, because every member finds the
// same items in the leader's report, and that report has no start. A member that restarts would
// otherwise begin their grace periods again.
var relayedKinds = []*Kind{KeysUnserved, KeysLackCopies, PodFailed, PodSkipsDuties}

// Run returns the items of all checks.
func (r *Runner) Run(f *facts.Facts) *List { return r.run(f, table) }

func (r *Runner) run(f *facts.Facts, checks []*Check) *List {
	if f.Scan != r.scan {
		found := find(f, checks, true)
		slices.SortStableFunc(found, func(a, b Item) int { return a.Since.Compare(b.Since) })
		r.scan = f.Scan
		r.scanCost = len(found)
		r.scanItems = withoutImpossible(f, found)
	}
	due := r.pastGrace(f, withoutImpossible(f, find(f, checks, false)))
	r.rememberPools(f, due)
	list := &List{items: due, scanItems: r.scanItems}
	r.outage.record(list.Outage(), f.At)
	applyCauses(&causeFacts{Facts: f, list: list, lastOutage: r.outage}, causes)
	list.index(f.View)
	return list
}

// Hints returns what the collector of the next facts needs to know about the items.
func (r *Runner) Hints(now time.Time, epoch time.Duration) facts.Hints {
	return facts.Hints{ScanItems: r.scanCost, IsRecovering: r.outage.isRecent(now, epoch), Sightings: r.relayed}
}

func find(f *facts.Facts, checks []*Check, withScan bool) (items []Item) {
	for _, c := range checks {
		if c.WithScan == withScan {
			items = append(items, c.items(f)...)
		}
	}
	return items
}

// pastGrace returns the items that have lasted at least their grace period. An item without a start
// time gets the time at which it was first noticed.
func (r *Runner) pastGrace(f *facts.Facts, items []Item) []Item {
	due := items[:0]
	seen := make(map[itemID]facts.Sighting, len(items))
	r.relayed = make(map[string]facts.Sighting)
	for _, it := range items {
		first := facts.Sighting{At: it.Since}
		if it.Since.IsZero() {
			first = r.firstSighting(f, &it)
		}
		seen[it.id()] = first
		it.Since = first.At
		it.IsStartUnknown = it.IsStartUnknown || first.WasStarting
		if it.Grace == 0 || f.At.Sub(it.Since) >= it.Grace {
			due = append(due, it)
		}
	}
	r.firstSeen = seen
	return due
}

// rememberPools keeps an item's subject when its pod is stopped, which would otherwise raise a new
// alert outside the silence for its pool.
func (r *Runner) rememberPools(f *facts.Facts, items []Item) {
	pools := make(map[string]string)
	for i := range items {
		it := &items[i]
		if namespace, pod, isPod := it.Scope.Pod(); isPod {
			name := namespace + "/" + pod
			it.formerPool = r.podPools[name]
			pools[name] = poolOfPod(f, it)
		}
	}
	r.podPools = pools
}

// firstSighting returns when this node, or for a relayed kind any member, first noticed a problem.
func (r *Runner) firstSighting(f *facts.Facts, it *Item) facts.Sighting {
	first, isKnown := r.firstSeen[it.id()]
	if !isKnown {
		first = facts.Sighting{At: f.At.Add(-it.Age), WasStarting: f.IsStarting}
	}
	if !slices.Contains(relayedKinds, it.Kind) {
		return first
	}
	name := it.Kind.Code + " " + it.Title
	for _, report := range f.Reachable() {
		if other, has := report.Sightings[name]; has && !isKnown && other.At.Before(first.At) {
			first = other
		}
	}
	r.relayed[name] = first
	return first
}
