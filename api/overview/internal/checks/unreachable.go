package checks

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/format"
)

var (
	MemberUnreachable = &Kind{
		Code: "member-unreachable", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "a-node-is-down",
		When: "a member has not answered for 5 seconds, or runs with an empty data folder",
	}
	MemberUndialable = &Kind{
		Code: "member-undialable", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardMemberUndialable", Runbook: "a-member-cannot-be-dialed",
		When: "connections between two members work in only one direction, or two running voters have not reached " +
			"each other for 30 seconds",
	}
)

var unreachableMembers = Check{Kinds: []*Kind{MemberUnreachable, MemberUndialable}, Find: unreachableItems}

func unreachableItems(f *facts.Facts) (items []Item) {
	for _, m := range f.Cluster.Members {
		if by := cannotDial(f, m.ID); len(by) > 0 {
			items = append(items, undialableItem(m, by))
		} else if m.State == wire.MemberStateUnreachable {
			items = append(items, unreachableItem(f, m))
		}
	}
	return items
}

func unreachableItem(f *facts.Facts, m wire.MemberFigures) Item {
	if f.Reports[m.ID].LostDisk {
		return lostDiskItem(m)
	}
	it := Item{
		Kind:    MemberUnreachable,
		Object:  m.ID,
		Title:   m.Name + " is unreachable",
		Since:   m.Heard,
		Grace:   electionGrace,
		Text:    "The cluster stops if another node fails.",
		Command: clusterStatusCommand,
		Action: "Start the node, or repair its network. " +
			"If it has a new address, run keysteward cluster join with that address.",
	}
	if n := f.Cluster.FailureTolerance; f.Cluster.Leader == "" {
		it.Text = "It cannot help to elect a leader."
		it.Action = "Start the node, or repair its network. " +
			"If it has a new address, restart the other nodes with that address in --peers."
	} else if n > 0 {
		it.Text = "The cluster can lose " + format.Plural(n, "more node") + "."
	}
	return it
}

func lostDiskItem(m wire.MemberFigures) Item {
	return Item{
		Kind:   MemberUnreachable,
		Object: m.ID,
		Title:  m.Name + " has lost its disk",
		Since:  m.Heard,
		Grace:  electionGrace,
		Text:   "It runs with an empty data folder, and cannot vote until a leader has added it again.",
		Action: "If its volume is only unmounted, mount it again. " +
			"Otherwise see \"A disk is lost\" in docs/runbook.md.",
		Command: clusterStatusCommand,
	}
}

// cannotDial returns the names of the members that cannot dial the member id, although it runs.
// Either it reaches them, or others have reached it for longer than a restart would explain.
func cannotDial(f *facts.Facts, id string) (names []string) {
	for _, m := range f.Cluster.Members {
		r := f.Reports[m.ID]
		isOneWay := !r.Unreachable && slices.Contains(r.CannotDial, id)
		staysBroken := slices.ContainsFunc(f.Status.BrokenLinks, func(l node.BrokenLink) bool {
			return l.From == m.ID && l.To == id && f.At.Sub(l.Since) >= memberGrace
		})
		if isOneWay || staysBroken {
			names = append(names, m.Name)
		}
	}
	return names
}

func undialableItem(m wire.MemberFigures, by []string) Item {
	return Item{
		Kind:    MemberUndialable,
		Object:  m.ID,
		Title:   m.Name + " runs, but cannot be dialed",
		Command: clusterStatusCommand,
		Text: "Connections to it fail from " + strings.Join(by, ", ") + ", although it runs. Members must connect to " +
			"each other to elect a leader, to replicate and to sign.",
		Action: "Check the firewalls and network policies for its Raft port. Also check the address that its name " +
			"resolves to, and its certificate.",
	}
}
