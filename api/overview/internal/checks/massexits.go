package checks

import (
	"fmt"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

var ValidatorsLost = &Kind{
	Code: "validators-lost", Severity: warning, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: remedyTable,
	When: "within a day, a tenth of a pool's validators, and at least five, have begun to exit or consolidate " +
		"without an order of the cluster, or Izar has exited any",
	Notes: []string{"An exit that was signed more than a day earlier is no order."},
}

var massExits = Check{Kinds: []*Kind{ValidatorsLost}, Find: massExitItems}

func massExitItems(f *facts.Facts) (items []Item) {
	const alarmingPart = 10
	for pool, l := range f.Endings.Losses {
		it := Item{
			Kind: ValidatorsLost, Scope: scope.Pool(pool), Since: l.Since,
			Title:   "Pool " + pool + " loses validators without an order",
			Command: "keysteward keys list --pool " + shell.Word(pool),
		}
		switch {
		case l.ByIzar > 0:
			it.Title = "Izar has exited validators of pool " + pool
			it.Text = format.Plural(l.ByIzar, "validator") + " had neither a post-quantum key nor a consolidation " +
				"that took effect. Their keys are retired as unregistered, and nothing is bought in their place."
			it.Action = "Tell the owners that the chain pays this stake to the withdrawal addresses. " +
				"Then remove the pods that have no validator left."
		case l.Count >= facts.MinMassExit && alarmingPart*l.Count >= l.Of:
			it.Text = fmt.Sprintf("Within a day, %d of its %d validators have begun to exit or consolidate, "+
				"and the cluster has ordered none of that.", l.Count, l.Of)
			it.Action = "Ask the owner whether she has ordered the exits. Otherwise signed exits, keys or the " +
				"withdrawal address may have leaked. An exit cannot be undone, so keep the validators running."
		default:
			continue
		}
		items = append(items, it)
	}
	return items
}
