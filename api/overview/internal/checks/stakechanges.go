package checks

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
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
		key := scope.HiddenKey(a.GetObject())
		if pubkey, isKey := key.Key(); isKey && f.View.Key(pubkey) != nil {
			key = key.AlsoFor(scope.Pool(f.View.PoolOf(f.View.Key(pubkey))))
		}
		text := "A stake change of key " + a.GetObject() + " had no effect"
		items = append(items, Item{
			Kind:    StakeChangeIgnored,
			Scope:   key,
			Title:   "The beacon chain ignored a request",
			Since:   httpserver.Time(a.GetWallMs()),
			Text:    withReason(text, a.GetDetail()),
			Action:  "Keep the validator running. Repeat the command with a new --id.",
			Command: "keysteward deposits changes",
			// The detail of a consolidation can name a key of another pool.
			Brief: briefly(text+".", "Keep the validator running. Ask the cluster's operator to repeat the change."),
		})
	}
	return items
}
