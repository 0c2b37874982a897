// Package checks finds the problems that need a person, which are called attention items.
//
// A [Check] is a function from facts to items, with the kinds of those items. Each file has one
// subject, with its kinds, rules and texts. The mechanism is in eight files:
//
//   - table.go lists the checks.
//   - check.go and item.go have the types that a check uses.
//   - brief.go shortens an item for callers with limits.
//   - runner.go runs the checks, and applies grace periods.
//   - causes.go lets one fault explain others.
//   - list.go has the result, by caller and by pool, pod and key.
//   - subject.go says whom the items affect, for the alerts.
//
// CONTRIBUTING.md has the recipe for a new item.
package checks

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

// Check finds one or a few related kinds of problems.
type Check struct {
	// Kinds has every kind that Find can return. A kind that no check lists has no metric, and so
	// fires no alert.
	Kinds []*Kind
	// Find returns the present problems. It only reads the facts, and keeps nothing between calls.
	// It runs for every request and every two seconds.
	Find func(*facts.Facts) []Item
	// WithScan makes Find run only when the state has been scanned again. It is for a check that
	// visits all pods or logical clouds. Its items get neither a grace period nor a start time from
	// the runner, and no cause explains them.
	WithScan bool
}

// items runs the check, and names the items after their scope unless they have an object.
func (c *Check) items(f *facts.Facts) []Item {
	items := c.Find(f)
	for i := range items {
		it := &items[i]
		it.Object = cmp.Or(it.Object, it.Scope.Name())
	}
	return items
}

// Kind is what all items with one code have in common. Each kind exists once, so pointers can be
// compared. make generate copies the kinds to package attention, for clients, the manual and the
// Helm chart.
type Kind struct {
	// Code is the kind's name in the API and in metrics. It never changes.
	Code     string
	Severity wire.Severity
	// Area is the view of the web page that lists the items.
	Area wire.Area
	// Alert is the alert of the Helm chart that reports the items or their cause.
	Alert string
	// Runbook is the anchor of the section in docs/runbook.md that says what to do.
	Runbook string
	// When completes the sentence "An item is listed when", in Markdown with links relative to
	// docs/operate. Notes has its exceptions and details, as sentences.
	When  string
	Notes []string
	// LosesDuties lists the items before the others of their severity.
	LosesDuties bool
	// IsAhead marks a threat at a coming fork, which can last for weeks while all duties are done.
	// Such items are listed after the others of their severity, and change no object's health.
	IsAhead bool
}

const (
	critical = wire.SeverityCritical
	warning  = wire.SeverityWarning

	// generalAlert fires for every code that belongs to no other alert of the Helm chart.
	generalAlert = "KeystewardNeedsAttention"
	noAlert      = ""
	// remedyTable is the runbook's table of short remedies. A kind with this runbook needs a row in
	// that table.
	remedyTable = "by-alert"
)

// Kinds returns the kinds of all checks, sorted by code.
func Kinds() (kinds []*Kind) {
	for _, c := range table {
		kinds = append(kinds, c.Kinds...)
	}
	slices.SortFunc(kinds, func(a, b *Kind) int { return cmp.Compare(a.Code, b.Code) })
	return slices.Compact(kinds)
}
