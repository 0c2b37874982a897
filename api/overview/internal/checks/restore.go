package checks

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
)

var RestoreUnconfirmed = &Kind{
	Code: "restore-unconfirmed", Severity: critical, Area: wire.AreaCluster,
	Alert: "KeystewardRestoreOpen", Runbook: "restore-a-backup",
	When: "a restored backup is not confirmed",
}

var openRestore = Check{Kinds: []*Kind{RestoreUnconfirmed}, Find: restoreItems}

func restoreItems(f *facts.Facts) []Item {
	if !f.View.RestoreOpen() {
		return nil
	}
	it := Item{
		Kind:  RestoreUnconfirmed,
		Title: "Restore is not confirmed",
		Since: httpserver.Time(f.View.Meta().GetRestore().GetWallMs()),
		Scope: scope.Everyone(), IsPublic: true,
		Text: "No keys are assigned, no deposits are made, and the remote signer signs nothing.",
		Action: "Stop the old cluster. Also stop every validator with a keystore that keysteward assignments " +
			"does not list for its pod. Then confirm the restore. A key that signs in two places is slashed.",
		Command: "keysteward restore status",
	}
	if f.Unused.Validators {
		it.Action = "Stop the old cluster, then confirm the restore."
		it.Text = "Logical clouds are not applied to their clusters."
	}
	if f.Unused.Validators && f.Unused.Clouds {
		it.Text = "The cluster was restored from a backup."
	}
	return []Item{it}
}
