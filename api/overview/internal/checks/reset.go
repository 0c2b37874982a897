package checks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

var NetworkReset = &Kind{
	Code: "network-reset", Severity: critical, Area: wire.AreaCluster,
	Alert: generalAlert, Runbook: "the-network-was-reset",
	When: "a beacon node of a custom network has the cluster's genesis validators root and fork version, but a " +
		"different genesis time",
}

// resetDelay is how long a reset of the network (a new genesis) can have effects before the members
// have reported it.
const resetDelay = 30 * time.Second

var otherGenesis = Check{Kinds: []*Kind{NetworkReset}, Find: resetItems}

// resetItems reports beacon nodes that have another genesis time. It returns one item for all
// members, because they usually share their beacon nodes.
func resetItems(f *facts.Facts) []Item {
	var answers []string
	var expected uint64
	allDiffer := true
	stops := false
	for _, m := range f.Cluster.Members {
		r := f.Reports[m.ID]
		if m.State == wire.MemberStateUnreachable || r.ID == "" {
			continue
		}
		o := cmp.Or(r.OtherGenesis, &beacon.OtherGenesis{})
		for _, n := range o.Nodes {
			answers = append(answers, fmt.Sprintf("%s has %d", n.Host, n.Time))
		}
		expected = cmp.Or(expected, o.Expected)
		allDiffer = allDiffer && o.All
		stops = stops || o.Stops
	}
	if len(answers) == 0 {
		return nil
	}
	slices.Sort(answers)
	it := Item{
		Kind: NetworkReset, Title: "A beacon node has a different genesis time",
		Text: fmt.Sprintf("The cluster has genesis time %d, but beacon node %s.",
			expected, strings.Join(slices.Compact(answers), ", and ")),
		Action: "If the network was reset, create a new cluster: " +
			"signing histories and deposits belong to the former chain. " +
			"Otherwise correct the beacon node. Only if the cluster's time is wrong, " +
			"run keysteward cluster set-network --genesis-time.",
	}
	if allDiffer {
		it.Title = "The network was reset"
		it.Scope = scope.Everyone()
	}
	brief := "The cluster's beacon nodes have a different genesis time than the cluster."
	if stops {
		brief += " The cluster does not sign, pay or assign keys."
		it.Text += " A member does not sign, pay or assign keys if all its beacon nodes have a different genesis time."
	} else {
		it.Text += " Such a beacon node is not used."
	}
	it.Brief = briefly(brief, adviceTellOperator)
	return []Item{it}
}

// findReset explains items by a reset of the network, if the reset has made the leader stop signing
// and paying.
func findReset(f *causeFacts) explainer {
	own := f.list.First(NetworkReset)
	leader := f.Reports[f.Cluster.Leader].OtherGenesis
	if own == nil || leader == nil || !leader.Stops {
		return nil
	}
	return f.exceptKeystores(explanation{
		sentence: "The leader's beacon nodes have a different genesis time, so the cluster does not sign or pay.",
		began:    own.Since.Add(-resetDelay), standIn: own,
	})
}
