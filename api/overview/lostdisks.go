package overview

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

const quorumRunbook = `follow "The quorum is lost" in docs/runbook.md.`

// hasLostDisk reports whether the node that answers at a member's address is that member with an
// empty data folder. The folder holds the ID, so such a node has the same name but a new ID.
func hasLostDisk(member, answering string) bool {
	name := node.NameOf(member)
	return name != "" && answering != member && node.NameOf(answering) == name
}

// notBootstrapped is the prefix of a readiness check's detail while a node bootstraps and none of
// the nodes that it reaches has data.
const notBootstrapped = "cluster not bootstrapped yet: "

// explainEmptyNode rewrites the item about a missing leader on a node that has no data.
func explainEmptyNode(it *item, checks []node.Check) {
	for _, check := range checks {
		if reason, waits := strings.CutPrefix(check.Detail, notBootstrapped); waits {
			it.text = withReason("The cluster is not bootstrapped yet", reason)
			it.action = "Start every node of --peers, each with the same list, and let them reach each other. " +
				"A new cluster needs all of them, not only a majority. " +
				`If this cluster is not new, first read "No leader" in docs/runbook.md.`
			return
		}
	}
	it.text += " This node has no data: it is new, or has lost its disk."
	it.action += " If a majority of the nodes lost their disks, " + quorumRunbook
}

// explainByLostDisks rewrites the item about a missing leader if starting nodes or repairing the
// network cannot help.
func (ov *fullOverview) explainByLostDisks(it *item) {
	voters := 0
	var lost []string
	for _, m := range ov.cluster.Members {
		if !m.Voter {
			continue
		}
		voters++
		if ov.reports[m.ID].lostDisk {
			lost = append(lost, m.Name)
		}
	}
	if voters-len(lost) > voters/2 {
		return
	}
	it.text = fmt.Sprintf("%d of %d voters lost their disks, and with them the quorum: %s. %s.",
		len(lost), voters, strings.Join(lost, ", "), ov.outageText())
	it.action = "Bring the disks back. If they are permanently lost, " + quorumRunbook
	it.command = "keysteward cluster recover --help"
}

func lostDiskItem(m wire.MemberFigures) item {
	return item{
		kind:    attention.MemberUnreachable,
		object:  m.ID,
		title:   m.Name + " has lost its disk",
		since:   m.Heard,
		grace:   electionGrace,
		text:    "It runs with an empty data folder, and cannot vote until a leader has added it again.",
		action:  `If its volume is only unmounted, put it back. Otherwise see "A disk is lost" in docs/runbook.md.`,
		command: clusterStatusCommand,
	}
}
