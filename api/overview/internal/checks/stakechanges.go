package checks

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/internal/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
)

var StakeChangeIgnored = &Kind{
	Code: "stake-change-ignored", Severity: warning, Area: wire.AreaDeposits,
	Alert: generalAlert, Runbook: remedyTable,
	When: "the beacon chain [ignored a request](../validators/stakes.md#what-the-beacon-chain-did) within 24 hours",
}

var ignoredStakeChanges = Check{Kinds: []*Kind{StakeChangeIgnored}, Find: ignoredStakeChangeItems}

func ignoredStakeChangeItems(f *facts.Facts) (items []Item) {
	for _, a := range f.IgnoredStakeChanges {
		items = append(items, Item{
			Kind:    StakeChangeIgnored,
			Scope:   scope.HiddenKey(a.GetObject()),
			Title:   "The beacon chain ignored a request",
			Since:   httpserver.Time(a.GetWallMs()),
			Text:    withReason("A stake change of key "+a.GetObject()+" had no effect", a.GetDetail()),
			Action:  "Keep the validator running. Repeat the command with a new --id.",
			Command: "keysteward deposits changes",
		})
	}
	return items
}
