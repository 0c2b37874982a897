package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

var BeaconNode = &Kind{
	Code: "beacon-node", Severity: warning, Area: wire.AreaKeys,
	Alert: "KeystewardBeaconNodeDown", Runbook: remedyTable,
	When: "the leader has been unable to use one of its beacon nodes for 30 seconds, " +
		"or for 15 minutes if that node is syncing",
	Notes: []string{
		"This item also reports a beacon node whose head is [behind](../validators/deposits.md#several-beacon-nodes).",
	},
}

const (
	beaconGrace        = 30 * time.Second
	beaconSyncingGrace = 15 * time.Minute
)

// reasonBehind marks the item about a beacon node whose head is old.
const reasonBehind = "behind"

var beaconNodes = Check{Kinds: []*Kind{BeaconNode}, Find: beaconItems}

func beaconItems(f *facts.Facts) (items []Item) {
	for _, r := range f.Reachable() {
		for _, p := range r.BeaconProblems {
			if r.OtherGenesis.Has(p.Host) { // Another item names the cause.
				continue
			}
			it := Item{
				Kind:   BeaconNode,
				Object: p.Host,
				Title:  "Beacon node " + p.Host + " cannot be used",
				Grace:  beaconGrace,
				Text: withReason(
					"Slashings go unnoticed, exits and stake changes fail, and new deposits may be delayed",
					p.Detail),
				Action: "Check the beacon node, or add another to the servers' --beacon-api.",
			}
			if r.BeaconUsable > 0 {
				it.Text = withReason("Another beacon node is used instead", p.Detail)
				it.Action = "Check the beacon node."
			}
			if p.Behind {
				it.Reason = reasonBehind
				it.Title = "Beacon node " + p.Host + " is behind"
				it.Text = withReason(
					"It does not report that it is syncing, and is used only if no other beacon node is available",
					p.Detail)
				it.Action = "Check that the beacon node has peers, and that its execution client runs."
			}
			if p.Syncing {
				it.Grace = beaconSyncingGrace
			}
			items = append(items, it)
		}
	}
	return items
}
