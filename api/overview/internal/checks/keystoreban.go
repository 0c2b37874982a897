package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var KeystoresAllowed = &Kind{
	Code: "keystores-allowed", Severity: warning, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: remedyTable,
	When: "a pool's [ban on keystores](../validators/pools.md#keep-secrets-in-the-cluster) " +
		"was lifted within the last day",
}

// keystoresNotice is how long the attention list reports that a pool has been changed to allow
// keystores again.
const keystoresNotice = 24 * time.Hour

var liftedBans = Check{Kinds: []*Kind{KeystoresAllowed}, Find: keystoresAllowedItems}

func keystoresAllowedItems(f *facts.Facts) (items []Item) {
	// Deleting a pool brings back no secret that has left it, so its warning stays.
	for pool := range f.View.AllPools() {
		if at := pool.GetKeystoresAllowedWallMs(); at > 0 && !hasLasted(f, at, keystoresNotice) {
			items = append(items, keystoresAllowedItem(pool))
		}
	}
	return items
}

func keystoresAllowedItem(pool *fsmpb.Pool) Item {
	it := Item{
		Kind:  KeystoresAllowed,
		Scope: scope.Pool(pool.GetName()),
		Since: httpserver.Time(pool.GetKeystoresAllowedWallMs()),
		Title: "The ban on keystores of pool " + pool.GetName() + " was lifted",
		Text: pool.GetKeystoresAllowedBy() +
			" changed spec.keystores to allow keystores, so secrets can leave the cluster.",
		Action: "If that was not intended, apply the pool with keystores: false, and check the audit log. " +
			"This item ends after a day.",
		Command: "keysteward audit list",
	}
	switch {
	case pool.GetDeleted():
		it.Text = pool.GetKeystoresAllowedBy() + " changed spec.keystores to allow keystores. " +
			"The pool was then deleted."
	case pool.GetSettings().GetNoKeystores():
		it.Text = pool.GetKeystoresAllowedBy() + " changed spec.keystores to allow keystores. " +
			"It has since been set back to false."
	default:
		return it
	}
	it.Action = "Check the audit log for secrets that left the cluster while keystores were allowed. This item " +
		"ends after a day."
	return it
}
