// Package attention lists the kinds of problems that need a person, so that a client can recognize
// them. The problems themselves are called items.
//
// Each kind is declared beside its rule, in api/overview/internal/checks, and make generate copies
// it here. The tables in docs/reference/items.md and the codes of the Helm chart's alerts are
// built from this list.
package attention

import (
	"slices"

	"github.com/keysteward/keysteward/api/wire"
)

// Kind is what all items with one code have in common. Each kind exists once, so pointers can be
// compared.
type Kind struct {
	code     string
	severity wire.Severity
	area     wire.Area
	alert    string
	runbook  string
	when     string
	notes    []string
}

var allKinds []*Kind

func declare(k Kind) *Kind {
	allKinds = append(allKinds, &k)
	return &k
}

// All returns every kind.
func All() []*Kind { return slices.Clone(allKinds) }

// Of returns the kind of an item. It returns nil for an unknown code, such as one of a newer
// server.
func Of(item wire.AttentionItem) *Kind {
	for _, k := range allKinds {
		if k.code == item.Code {
			return k
		}
	}
	return nil
}

// Code returns the kind's name in the API and in metrics. The name never changes.
func (k *Kind) Code() string { return k.code }

// Severity returns how urgent the items are.
func (k *Kind) Severity() wire.Severity { return k.severity }

// Area returns the view of the web page that lists the items.
func (k *Kind) Area() wire.Area { return k.area }

// Alert returns the alert of the Helm chart that reports the items or their cause, or "" if the
// items fire no alert.
func (k *Kind) Alert() string { return k.alert }

// Runbook returns the anchor of the section in docs/runbook.md that says what to do.
func (k *Kind) Runbook() string { return k.runbook }

// When completes the sentence "An item is listed when", in Markdown with links relative to
// docs/operate.
func (k *Kind) When() string { return k.when }

// Notes returns the exceptions and details of [Kind.When], as sentences in Markdown.
func (k *Kind) Notes() []string { return slices.Clone(k.notes) }
