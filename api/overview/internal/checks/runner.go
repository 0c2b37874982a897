package checks

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
)

// Runner runs the checks, and remembers how long each problem has lasted. The zero value is ready.
// It is not safe for concurrent use.
type Runner struct {
	firstSeen map[itemID]sighting
	outage    lastOutage
	// scanItems came from scan. scanCost counts them, including those that were ruled out.
	scan      *facts.Scan
	scanItems []Item
	scanCost  int
}

// sighting is when this node first noticed a problem.
type sighting struct {
	at time.Time
	// wasStarting means that the problem may have begun before this node did.
	wasStarting bool
}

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
	list := &List{items: due, scanItems: r.scanItems}
	r.outage.record(list.Outage(), f.At)
	applyCauses(&causeFacts{Facts: f, list: list, lastOutage: r.outage}, causes)
	list.index(f.View)
	return list
}

// Hints returns what the collector of the next facts needs to know about the items.
func (r *Runner) Hints(now time.Time, epoch time.Duration) facts.Hints {
	return facts.Hints{ScanItems: r.scanCost, IsRecovering: r.outage.isRecent(now, epoch)}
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
// time gets the time at which this node first noticed it.
func (r *Runner) pastGrace(f *facts.Facts, items []Item) []Item {
	due := items[:0]
	seen := make(map[itemID]sighting, len(items))
	for _, it := range items {
		first := sighting{at: it.Since}
		if it.Since.IsZero() {
			first = cmp.Or(r.firstSeen[it.id()], sighting{f.At.Add(-it.Age), f.IsStarting})
		}
		seen[it.id()] = first
		it.Since = first.at
		it.IsStartUnknown = it.IsStartUnknown || first.wasStarting
		if it.Grace == 0 || f.At.Sub(it.Since) >= it.Grace {
			due = append(due, it)
		}
	}
	r.firstSeen = seen
	return due
}
