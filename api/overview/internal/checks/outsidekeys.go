package checks

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

var (
	KeysUnconfirmed = &Kind{
		Code: "keys-unconfirmed", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "imported or adopted keys wait for an operator confirmation",
	}
	KeysWithoutPool = &Kind{
		Code: "keys-without-pool", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "adopted keys [wait for a pool](../operate/restores.md#offered-and-adopted-keys)",
	}
	RetiredKeyDeposited = &Kind{
		Code: "retired-key-deposited", Severity: critical, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "an [offered key](../validators/pools.md#a-customer) got a deposit after it was retired",
	}
)

var unconfirmedKeys = Check{Kinds: []*Kind{KeysUnconfirmed}, Find: unconfirmedItems}

func unconfirmedItems(f *facts.Facts) []Item {
	if f.UnconfirmedKeys == 0 {
		return nil
	}
	it := Item{
		Kind: KeysUnconfirmed, Title: "Keys wait for a confirmation",
		Text: format.Plural(f.UnconfirmedKeys, "imported or adopted key") +
			" cannot be assigned: another validator may still sign.",
		Action: "Stop that validator permanently, then run keysteward keys confirm-stopped. " +
			"If it still runs, the keys are slashed.",
		Command: "keysteward keys list --state resting",
	}
	if f.GenesisKeys > 0 {
		it.Text += " They include " + format.Plural(f.GenesisKeys, "genesis validator") +
			", in quarantine until you confirm."
		it.Action += " Specify your own keys as seed:FIRST-LAST, and retire other teams' keys with keysteward keys " +
			"retire --force."
	}
	if f.GenesisKeys > 0 && f.Reports[f.Cluster.Leader].WithoutExecution {
		it.Text += " Validators that were deposited after genesis cannot be found without an execution client."
	}
	return []Item{it}
}

var unplacedKeys = Check{Kinds: []*Kind{KeysWithoutPool}, Find: withoutPoolItems}

func withoutPoolItems(f *facts.Facts) []Item {
	if f.KeysWithoutPool == 0 {
		return nil
	}
	return []Item{{
		Kind:    KeysWithoutPool,
		Title:   "Adopted keys have no pool",
		Command: "keysteward keys list --pool " + shell.Join(fsm.NoPool),
		Text: "The chain has deposits for " + format.Plural(f.KeysWithoutPool, "key") +
			" of this seed. Until they have a pool, no named pool gets new deposits.",
		Action: "Assign the keys to a pool with keysteward keys move, or register their deposit data with " +
			"keysteward keys generate --earlier.",
	}}
}

var paidAfterRetirement = Check{Kinds: []*Kind{RetiredKeyDeposited}, Find: paidAfterRetirementItems}

func paidAfterRetirementItems(f *facts.Facts) (items []Item) {
	// The deposit has moved each of these retired keys into quarantine. Confirming that no
	// validator uses the key ends the quarantine.
	for _, k := range f.PaidAfterRetirement {
		key := httpserver.Hex(k.GetPubkey())
		items = append(items, Item{
			Kind:  RetiredKeyDeposited,
			Scope: scope.HiddenKey(key).AlsoFor(scope.Pool(f.View.PoolOf(k))),
			Title: "A retired key got a deposit",
			Text: "Key " + key +
				" is in quarantine. Its validator loses stake once it is active, unless a pod signs for it.",
			Action: "Return the key to service with keysteward keys confirm-stopped, " +
				"or exit the validator with keysteward keys exit.",
			Command: "keysteward keys show " + key,
		})
	}
	return items
}
