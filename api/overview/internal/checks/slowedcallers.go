package checks

import (
	"fmt"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
)

// CallerSlowed names a caller with limits who writes too many audit records.
var CallerSlowed = &Kind{
	Code: "caller-slowed", Severity: warning, Area: wire.AreaCluster,
	Alert: generalAlert, Runbook: remedyTable,
	When: "a caller with limits had to wait within the last hour, because she has used up her " +
		"[allowance of audit records](../operate/audit.md#the-allowance-of-a-caller-with-limits)",
}

var slowedCallers = Check{Kinds: []*Kind{CallerSlowed}, Find: slowedCallerItems}

func slowedCallerItems(f *facts.Facts) (items []Item) {
	for _, s := range f.SlowedCallers {
		it := Item{
			Kind:   CallerSlowed,
			Scope:  scope.Credential(s.Spender).AlsoFor(scope.Credential(s.Caller())),
			Object: s.Spender.Name,
			Since:  s.First,
			Title:  s.Spender.Name + " causes too many audit records",
			Text: fmt.Sprintf(
				"It has used up its allowance of %d records a day, so its changes must wait, and so must those of credentials that share the allowance. Pauses get through, and pods keep signing with the keys that they have.",
				access.AllowanceOf(f.View),
			),
			Action:  "Stop the program that repeats changes. This item ends an hour after the last change that had to wait.",
			Command: "keysteward get events",
		}
		if id := s.SpenderTokenID(); id != "" {
			it.Action = "If the token " + id + " is misused, revoke it. " + it.Action
		}
		items = append(items, it)
	}
	return items
}
