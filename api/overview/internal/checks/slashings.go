package checks

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

var (
	ValidatorSlashed = &Kind{
		Code: "validator-slashed", Severity: critical, Area: wire.AreaKeys,
		Alert: "KeystewardValidatorSlashed", Runbook: remedyTable,
		When: "a block has slashed a validator; the item lasts until 24 hours after its key is retired",
	}
	KeyFrontRun = &Kind{
		Code: "key-front-run", Severity: critical, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "a-deposit-was-front-run",
		When: "another party front-ran the deposit of a new key within the last 24 hours",
	}
)

const (
	slashedTitle       = "A validator was slashed"
	slashedAction      = "Find and stop the second validator client: it may have more of your keys."
	listRetiredCommand = "keysteward keys list --state retired"
)

var slashedKeys = Check{Kinds: []*Kind{ValidatorSlashed}, Find: slashedItems}

// slashedItems returns items for slashings that are not finalized yet. They are listed at once,
// because a second validator client could get more keys slashed in the meantime.
func slashedItems(f *facts.Facts) (items []Item) {
	for k := range f.View.SlashedKeys() {
		key := httpserver.Hex(k.GetPubkey())
		items = append(items, Item{
			Kind:    ValidatorSlashed,
			Scope:   scope.Key(k),
			Title:   slashedTitle,
			Action:  slashedAction,
			Command: "keysteward keys show " + key,
			Text: "Key " + key + " is " + k.GetValidatorStatus() +
				" on the beacon chain. The key is retired once the slashing is finalized.",
		})
	}
	return items
}

const frontRunAction = "Another party had the secret key, and probably has the seed. Identify that party before " +
	"you pay for more keys of this seed."

var retiredKeys = Check{Kinds: []*Kind{ValidatorSlashed, KeyFrontRun}, Find: retirementItems}

// retirementItems returns the items about keys that were retired after a slashing or a front-run
// deposit.
func retirementItems(f *facts.Facts) (items []Item) {
	for _, r := range f.Retirements {
		a := r.Record
		it := Item{
			Kind: KeyFrontRun, Title: "A deposit went to another owner", Action: frontRunAction,
			Text: withReason("The key is retired", a.GetDetail()),
		}
		if r.Reason == fsm.RetiredSlashed {
			it = Item{
				Kind: ValidatorSlashed, Title: slashedTitle, Action: slashedAction,
				Text: withReason("Key "+a.GetObject()+" is retired", a.GetDetail()),
			}
		}
		it.Scope = retirementScope(r)
		it.Since = httpserver.Time(a.GetWallMs())
		it.Command = listRetiredCommand
		items = append(items, it)
	}
	return items
}

// retirementScope is the key, for the callers with access to its pool, or to its last holder in
// that pool.
func retirementScope(r facts.Retirement) scope.Scope {
	s := scope.HiddenKey(r.Record.GetObject()).AlsoFor(scope.Pool(r.Pool))
	// The holder is parsed from the record's detail. If the remaining text differs from the key's
	// stored reason, the supposed holder may really be part of a text that an operator wrote.
	if r.Holder == nil || r.Text != r.Key.GetRetiredDetail() {
		return s
	}
	return s.AlsoFor(scope.PodsInPool(r.Holder.Namespace, r.Pool))
}
