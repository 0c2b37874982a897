package checks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/format"
)

var NoLeader = &Kind{
	Code:        "no-leader",
	Severity:    critical,
	Area:        wire.AreaCluster,
	LosesDuties: true,
	Alert:       "KeystewardNoLeader",
	Runbook:     "no-leader",
	When: "the node has had no leader for 5 seconds, or has had no leader since it started while no other member " +
		"has a leader either",
	Notes: []string{
		"A removed node that is still running reports this item immediately, with a message that it was removed.",
	},
}

const (
	// electionGrace is how long the overview waits before it reports a missing leader, an
	// unreachable member or a sealed member. A normal leader election takes less time.
	electionGrace = facts.ElectionTime
	// memberGrace is how long the overview waits before it reports a member's problems that
	// electionGrace does not cover. A node normally starts in less time.
	memberGrace = 30 * time.Second
)

const clusterStatusCommand = "keysteward cluster status"

var missingLeader = Check{Kinds: []*Kind{NoLeader}, Find: leaderItems}

func leaderItems(f *facts.Facts) []Item {
	if f.Status.Removed {
		return []Item{removedItem()}
	}
	if f.Status.LeaderID != "" {
		return nil
	}
	it := Item{
		Kind: NoLeader, Title: "No leader", Scope: scope.Everyone(), IsPublic: true, Command: clusterStatusCommand,
		Text: outageText(f) + ". A majority of the nodes must reach each other.",
		Action: "Start the stopped nodes, or repair the network between them. " +
			"If addresses have changed, give all nodes the new --peers.",
	}
	if !f.Unused.Validators {
		it.Text += " Pods that have keystores can still sign."
	}
	if f.Status.LastContact >= 0 {
		it.Age = f.Status.LastContact
		it.Grace = electionGrace
	} else if othersHaveLeader(f) { // The leader has yet to reach this node after its start.
		it.Grace = electionGrace
	}
	var unreachable []string
	for _, m := range f.Cluster.Members {
		if m.State == wire.MemberStateUnreachable && !f.Reports[m.ID].LostDisk {
			unreachable = append(unreachable, m.Name)
		}
	}
	if len(unreachable) > 0 {
		it.Text += " Unreachable: " + strings.Join(unreachable, ", ") + "."
		if slices.ContainsFunc(f.Status.Peers, func(p node.Peer) bool { return p.Moved }) {
			it.Action = "Members have new addresses: start every node with all new addresses in --peers. " +
				"/readyz lists the old addresses."
		}
	} else {
		it.Action = "Check that all nodes are running and unsealed. Each node's /readyz shows what it is waiting for."
	}
	if len(f.Cluster.Members) == 0 {
		explainEmptyNode(&it, f.Readiness)
	} else {
		explainByOldAddress(f, &it)
		explainByLostDisks(f, &it)
	}
	return []Item{it}
}

func othersHaveLeader(f *facts.Facts) bool {
	for id, r := range f.Reports {
		_, lacksLeader := r.Failing[facts.LeaderCheck]
		if id != f.Status.NodeID && r.ID != "" && !r.Unreachable && !lacksLeader {
			return true
		}
	}
	return false
}

// removedItem has the kind of a missing leader. The alerts ignore the other items of a node with
// that kind, and report a missing leader only if all nodes have it.
func removedItem() Item {
	return Item{
		Kind: NoLeader, Title: "This node was removed", Scope: scope.Everyone(), IsPublic: true,
		Text: "It is no longer a member of its cluster. It signs nothing, and its figures are outdated.",
		Action: "Stop it, and use the remaining members in --server and in the proxies' --signer. " +
			"To add it again, start it with an empty data folder.",
	}
}

const quorumRunbook = `follow "The quorum is lost" in docs/runbook.md.`

// notBootstrapped is the prefix of a readiness check's detail while a node bootstraps and none of
// the nodes that it reaches has data.
const notBootstrapped = "cluster not bootstrapped yet: "

// explainEmptyNode rewrites the item about a missing leader on a node that has no data.
func explainEmptyNode(it *Item, checks []node.Check) {
	for _, check := range checks {
		if reason, waits := strings.CutPrefix(check.Detail, notBootstrapped); waits {
			it.Text = withReason("The cluster is not bootstrapped yet", reason)
			it.Brief = briefly("The cluster is not bootstrapped yet.", adviceTellOperator)
			it.Action = "Start every node in --peers with the same list, " +
				"and make sure that they can reach each other. A new cluster needs all of them, not only a majority. " +
				"If this cluster is not new, first read \"No leader\" in docs/runbook.md."
			return
		}
	}
	it.Text += " This node has no data: it is new, or has lost its disk."
	it.Action += " If a majority of the nodes lost their disks, " + quorumRunbook
}

// oldAddressReason returns why this node has no leader, if that is because a moved member may still
// run at its old address. Otherwise it returns "".
func oldAddressReason(f *facts.Facts) string {
	reason := f.Reports[f.Status.NodeID].Failing[facts.ClusterCheck]
	if f.Status.LeaderID != "" || !strings.Contains(reason, format.StillListens) {
		return ""
	}
	return strings.TrimPrefix(reason, "no leader: ")
}

// explainByOldAddress rewrites the item about a missing leader if there is an [oldAddressReason].
func explainByOldAddress(f *facts.Facts, it *Item) {
	reason := oldAddressReason(f)
	if reason == "" {
		return
	}
	it.Text = outageText(f) + ". " + withReason("This node waits", reason)
	it.Brief = briefly(outageText(f)+".", adviceTellOperator)
	it.Action = "Find out what that process is before you stop it: this node goes on as soon as it ends."
	it.Command = ""
	it.Grace = 0
}

// explainByLostDisks rewrites the item about a missing leader if starting nodes or repairing the
// network cannot help.
func explainByLostDisks(f *facts.Facts, it *Item) {
	voters := 0
	var lost []string
	for _, m := range f.Cluster.Members {
		if !m.Voter {
			continue
		}
		voters++
		if f.Reports[m.ID].LostDisk {
			lost = append(lost, m.Name)
		}
	}
	if voters-len(lost) > voters/2 {
		return
	}
	it.Text = fmt.Sprintf("The quorum is lost, because %d of %d voters lost their disks: %s. %s.",
		len(lost), voters, strings.Join(lost, ", "), outageText(f))
	it.Action = "Reattach the disks. If they are permanently lost, " + quorumRunbook
	it.Command = "keysteward cluster recover --help"
}

// outageText is the beginning of an item's sentence about a cluster that cannot work.
func outageText(f *facts.Facts) string {
	switch {
	case !f.Unused.Validators:
		return "Nothing can be changed, and the remote signer signs no blocks or attestations"
	case !f.Unused.Clouds:
		return "Nothing can be changed, and issued kubeconfigs work only until their certificates or tokens expire"
	}
	return "Nothing can be changed"
}
