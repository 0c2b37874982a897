package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

var SeedUnsearched = &Kind{
	Code: "seed-unsearched", Severity: warning, Area: wire.AreaDeposits,
	Alert: generalAlert, Runbook: remedyTable,
	When: "for 30 seconds, the cluster has had a network and a seed, " +
		"but no key and no execution client to search for its deposits",
}

// searchGrace gives the search for genesis validators time to find its first key.
const searchGrace = 30 * time.Second

var seedSearch = Check{Kinds: []*Kind{SeedUnsearched}, Find: unsearchedItems}

// unsearchedItems reports a seed that may have validators which the cluster cannot find. The item
// disappears as soon as the cluster has a key, because a cluster for imported keys or genesis
// validators needs no search.
func unsearchedItems(f *facts.Facts) []Item {
	seeded := f.View.Secret(fsm.SecretSeed) != nil
	if !seeded || !cannotSearch(f) || !awaitsSetup(f.View, f.Network) {
		return nil
	}
	return []Item{{
		Kind: SeedUnsearched, Title: "The seed was not searched for deposits", Grace: searchGrace,
		Text: "The cluster has no validator keys. If the mnemonic was used before, " +
			"its validators with a deposit cannot be found without an execution client.",
		Action: "Import your keystores, or set --execution-rpc on the servers. You can keep --deposits off.",
	}}
}

// cannotSearch reports whether the seed was never searched for deposits, and the leader has no
// execution client to search with.
func cannotSearch(f *facts.Facts) bool {
	return f.Reports[f.Cluster.Leader].WithoutExecution && !f.View.Meta().GetSeedSearch().GetDone()
}
