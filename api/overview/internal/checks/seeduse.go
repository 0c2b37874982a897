package checks

import (
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var SeedUsedElsewhere = &Kind{
	Code:     "seed-used-elsewhere",
	Severity: critical,
	Area:     wire.AreaDeposits,
	Alert:    "KeystewardSeedUsedElsewhere",
	Runbook:  remedyTable,
	When: "a [third-party deposit](../validators/deposits.md#third-party-deposits) that was made or found in the last 24 hours " +
		"is signed with a key of the seed",
}

var seedUse = Check{Kinds: []*Kind{SeedUsedElsewhere}, Find: seedUseItems}

func seedUseItems(f *facts.Facts) []Item {
	if !f.IsSeedUseRecent() {
		return nil
	}
	return []Item{
		{
			Kind:    SeedUsedElsewhere,
			Title:   "Another party may have the seed",
			Since:   f.SeedUse().At,
			Text:    SeedUseText(f),
			Action:  "Find out who sent it: keysteward deposits verify lists the transaction. Stop any other cluster with this seed, or validators will be slashed.",
			Command: "keysteward keys show " + f.SeedUse().Key,
		},
	}
}

// SeedUseText describes [facts.Facts.SeedUse], which must not be nil.
func SeedUseText(f *facts.Facts) string {
	use := f.SeedUse()
	return "Another party has made a validly signed deposit for " + format.Plural(use.Keys, "key") +
		" of this cluster, last for " + use.Key + " in " + use.Place +
		". Either it has the seed, or it has replayed a deposit of this cluster, which anyone can do."
}
