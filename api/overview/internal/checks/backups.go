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
	BackupUnscheduled = &Kind{
		Code: "backup-unscheduled", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: remedyTable,
		When: "a member has scheduled backups, and a voter has none",
	}
	StateRolledBack = &Kind{
		Code: "state-rolled-back", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "volumes-were-rolled-back",
		When: "the leader found a scheduled backup that is newer than the cluster's state",
	}
)

var scheduledBackups = Check{Kinds: []*Kind{BackupFailing, BackupUnscheduled, StateRolledBack}, Find: backupItems}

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
	return append(items, unscheduledItems(f)...)
}

// unscheduledItems names the voters that would make no backups as the leader. The schedule of an
// unreachable member counts too, because the backups may have ended with that member.
func unscheduledItems(f *facts.Facts) (items []Item) {
	var scheduled []string
	for _, m := range f.Cluster.Members {
		if f.Reports[m.ID].Backups.Scheduled {
			scheduled = append(scheduled, m.Name)
		}
	}
	if len(scheduled) == 0 {
		return nil
	}
	for m, r := range f.Reachable() {
		hasReported := r.ID != ""
		if !m.Voter || !hasReported || r.Backups.Scheduled {
			continue
		}
		items = append(items, Item{
			Kind: BackupUnscheduled, Object: m.Name,
			Title: "No backups are made while " + m.Name + " leads",
			Text: "Only the leader makes scheduled backups. They are set on " + FirstNames(scheduled) +
				", but not on " + m.Name + ".",
			Action: "Restart " + m.Name + " with --backup-every and --backup-to, as on the other members. " +
				"Use a bucket or a folder that all members can reach.",
		})
	}
	return items
}
