package checks

import (
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

var (
	BackupFailing = &Kind{
		Code: "backup-failing", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: remedyTable,
		When: "the last scheduled backup failed",
	}
	StateRolledBack = &Kind{
		Code: "state-rolled-back", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "volumes-were-rolled-back",
		When: "the leader found a scheduled backup that is newer than the cluster's state",
	}
)

var scheduledBackups = Check{Kinds: []*Kind{BackupFailing, StateRolledBack}, Find: backupItems}

func backupItems(f *facts.Facts) (items []Item) {
	b := f.Cluster.Backups
	if b.Failures > 0 {
		items = append(items, Item{
			Kind:    BackupFailing,
			Title:   "Backups fail",
			Text:    withReason("The last backup to "+b.To+" failed", b.Reason.Detail),
			Action:  "Repair the destination. The leader retries automatically.",
			Command: "keysteward backup status",
		})
	}
	if b.Ahead != "" {
		items = append(items, Item{
			Kind: StateRolledBack, Title: "The cluster runs with outdated data",
			Text: "Its own backup " + b.Ahead + " was newer than the cluster's state. This means that the data " +
				"folders were rolled back, for example from volume snapshots. The cluster can sign twice and " +
				"give one keystore to two pods.",
			Action: "Restore that backup now. " +
				"The only safe way to start from a copy of a data folder is keysteward cluster recover.",
			Command: "keysteward restore --stored " + b.Ahead + " --force-older",
		})
	}
	return items
}
