package checks

import (
	"fmt"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

var KeystoreInClient = &Kind{
	Code: "keystore-in-client", Severity: critical, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: remedyTable,
	When: "a `signer-proxy` reports that its validator client has keystores of the cluster's keys",
	Notes: []string{"Retired keys do not count, nor do imported keys that wait for their confirmation. " +
		"The item ends when the client runs without the keystores, or when its proxy stops."},
}

var clientKeystores = Check{Kinds: []*Kind{KeystoreInClient}, Find: clientKeystoreItems}

// clientKeystoreItems returns an item for each pod and each pool of which its client has keystores.
// The keys are not paused, because that would stop only the clients that have slashing protection.
func clientKeystoreItems(f *facts.Facts) (items []Item) {
	named := make(map[duty.Holder]bool)
	for _, n := range f.ClientNotes() {
		for _, found := range n.Keystores {
			holder := duty.Holder{Pool: found.Pool, Namespace: n.Namespace, Pod: n.Pod}
			if !named[holder] {
				named[holder] = true
				items = append(items, clientKeystoreItem(holder, found))
			}
		}
	}
	return items
}

func clientKeystoreItem(h duty.Holder, found signer.KeystoreNote) Item {
	pod := format.PodName(h.Namespace, h.Pod)
	danger := fmt.Sprintf(" has keystores for %s, such as %s. It signs without the cluster's slashing protection, "+
		"so these keys can be slashed.", format.Plural(found.Count, "key"), found.First)
	it := Item{
		Kind: KeystoreInClient, Scope: scope.Pool(h.Pool), Object: pod,
		Title: "A validator client has keystores of pool " + h.Pool,
		Text:  "The client of pod " + pod + danger,
		Action: "Stop that validator client now. Move its keystores of the cluster's keys offline, and start it " +
			"again. Its proxy then gives it remote keys.",
		Command: "keysteward keys list --pool " + shell.Word(h.Pool),
	}
	if !found.OfOtherPool {
		it.Scope = it.Scope.AlsoFor(scope.Holder(h))
		return it
	}
	// The pod may be another owner's.
	it.Brief = briefly("The client of a pod in another pool"+danger,
		"That client must be stopped now. "+adviceTellOperator)
	return it
}
