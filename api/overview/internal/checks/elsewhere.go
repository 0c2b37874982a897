package checks

import (
	"fmt"
	"maps"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var KeyRunsElsewhere = &Kind{
	Code: "key-runs-elsewhere", Severity: critical, Area: wire.AreaKeys,
	Alert: "KeystewardKeyRunsElsewhere", Runbook: "a-key-runs-elsewhere",
	When: "a key [signed outside the cluster](../validators/duties.md#keys-that-run-elsewhere), or a " +
		"[restore](../operate/restores.md#decide-disputes) has paused a key that may run elsewhere",
}

var signedInQuarantine = Check{Kinds: []*Kind{KeyRunsElsewhere}, Find: signedInQuarantineItems}

// signedInQuarantineItems returns one item for each pool with keys that signed after an operator
// had confirmed that their validator client was stopped.
func signedInQuarantineItems(f *facts.Facts) (items []Item) {
	for _, pool := range slices.Sorted(maps.Keys(f.SignedInQuarantine)) {
		items = append(items, SignedInQuarantineItem(f.View.PoolName(pool), f.SignedInQuarantine[pool]))
	}
	return items
}

// SignedInQuarantineItem describes keys of one pool that signed in quarantine.
func SignedInQuarantineItem(pool string, keys []*fsmpb.Key) Item {
	k := keys[0]
	key := httpserver.Hex(k.GetPubkey())
	more := ""
	if n := len(keys) - 1; n > 0 {
		more = fmt.Sprintf(" Other keys that also signed: %d.", n)
	}
	return Item{
		Kind:    KeyRunsElsewhere,
		Title:   "Imported keys still run elsewhere",
		Scope:   scope.KeysOfPool(pool),
		Command: "keysteward keys show " + key,
		Text: fmt.Sprintf(
			"Key %s signed in epoch %d, after it was confirmed to be stopped.%s Such keys stay in quarantine.",
			key, k.GetProof().GetActiveEpoch(), more),
		Action: adviceStopOtherClient + "Then run keysteward keys confirm-stopped again.",
	}
}
