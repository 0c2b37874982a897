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
	"github.com/keysteward/keysteward/node/shell"
)

var KeyRunsElsewhere = &Kind{
	Code: "key-runs-elsewhere", Severity: critical, Area: wire.AreaKeys,
	Alert: "KeystewardKeyRunsElsewhere", Runbook: "a-key-runs-elsewhere",
	When: "a key [signed outside the cluster](../validators/duties.md#keys-that-run-elsewhere), or a " +
		"[restore](../operate/restores.md#decide-disputes) has paused a key that may run elsewhere",
}

var unpausedElsewhere = Check{Kinds: []*Kind{KeyRunsElsewhere}, Find: unpausedElsewhereItems}

// unpausedElsewhereItems has items only during a rolling upgrade from 0.11.0.
func unpausedElsewhereItems(f *facts.Facts) (items []Item) {
	if f.Chain == nil {
		return nil
	}
	for pool, n := range f.Chain.ElsewhereByPool {
		items = append(items, Item{
			Kind: KeyRunsElsewhere, Scope: scope.KeysOfPool(pool),
			Title: "Many keys of pool " + pool + " run elsewhere",
			Text: fmt.Sprintf("%d keys signed in epoch %d, but not through this cluster. "+
				"The leader runs an older version, and has paused none of them.", n, f.Chain.Epoch),
			Action:  "Pause signing, and stop the other validator client.",
			Command: "keysteward pause " + shell.Join("--pool", pool) + " --reason 'keys run elsewhere'",
		})
	}
	return items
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
