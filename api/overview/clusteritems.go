package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/format"
)

const (
	// electionGrace is how long the overview waits before it reports a missing leader, an
	// unreachable member or a sealed member. A normal leader election takes less time.
	electionGrace = 5 * time.Second
	// memberGrace is how long the overview waits before it reports a member's problems that
	// electionGrace does not cover. A node normally starts in less time.
	memberGrace = 30 * time.Second
)

const clusterStatusCommand = "keysteward cluster status"

func (ov *fullOverview) leaderItems(status node.Status, checks func() []node.Check) []item {
	if status.Removed {
		return []item{removedItem()}
	}
	if status.LeaderID != "" {
		return nil
	}
	it := item{
		kind: attention.NoLeader, title: "No leader", visibleToLimited: allCallers, command: clusterStatusCommand,
		text: ov.outageText() + ". A majority of the nodes must reach each other.",
		action: "Start the stopped nodes, or repair the network between them. " +
			"If addresses have changed, give all nodes the new --peers.",
	}
	if !ov.unused.Validators {
		it.text += " Pods that have keystores can still sign."
	}
	if status.LastContact >= 0 {
		it.age = status.LastContact
		it.grace = electionGrace
	} else if ov.othersHaveLeader() { // The leader has yet to reach this node after its start.
		it.grace = electionGrace
	}
	var unreachable []string
	for _, m := range ov.cluster.Members {
		if m.State == wire.MemberStateUnreachable && !ov.reports[m.ID].lostDisk {
			unreachable = append(unreachable, m.Name)
		}
	}
	if len(unreachable) > 0 {
		it.text += " Unreachable: " + strings.Join(unreachable, ", ") + "."
		if slices.ContainsFunc(status.Peers, func(p node.Peer) bool { return p.Moved }) {
			it.action = "Members have new addresses: start all nodes, " +
				"each with all new addresses in --peers. /readyz names the old ones."
		}
	} else {
		it.action = "Check that all nodes run and are unsealed: /readyz of each says what it waits for."
	}
	if len(ov.cluster.Members) == 0 {
		explainEmptyNode(&it, checks())
	} else {
		ov.explainByLostDisks(&it)
	}
	return []item{it}
}

func (ov *fullOverview) othersHaveLeader() bool {
	for id, r := range ov.reports {
		_, lacksLeader := r.Failing[leaderCheck]
		if id != ov.nodeID && r.ID != "" && !r.unreachable && !lacksLeader {
			return true
		}
	}
	return false
}

// removedItem has the kind of a missing leader. The alerts ignore the other items of a node with
// that kind, and report a missing leader only if all nodes have it.
func removedItem() item {
	return item{
		kind: attention.NoLeader, title: "This node was removed", visibleToLimited: allCallers,
		text: "It is no longer a member of its cluster. It signs nothing, and its figures are outdated.",
		action: "Stop it, and use the remaining members in --server and in the proxies' --signer. " +
			"To add it again, start it with an empty data folder.",
	}
}

func (ov *fullOverview) memberItems(status node.Status) (items []item) {
	for _, m := range ov.cluster.Members {
		unreachable := m.State == wire.MemberStateUnreachable
		if by := ov.cannotDial(m.ID, status.BrokenLinks); len(by) > 0 {
			items = append(items, undialableItem(m, by))
		} else if unreachable {
			items = append(items, ov.unreachableItem(m))
		}
		if unreachable {
			continue
		}
		if m.Lag > maxLag {
			items = append(items, laggingItem(m,
				fmt.Sprintf("It lacks %d log entries and cannot lead until it has caught up.", m.Lag)))
		}
		items = append(items, ov.clockItems(m)...)
		r := ov.reports[m.ID]
		if r.CertificateWarning != "" {
			items = append(items, item{
				kind:   attention.CertificateExpiring,
				object: m.ID,
				title:  m.Name + " needs a new certificate",
				grace:  memberGrace,
				text: withReason("Clients cannot connect to a node whose certificate has expired",
					r.CertificateWarning),
				action: "Replace the files. The node reloads them. " + renewalAdvice,
			})
		}
		for name, detail := range r.Failing {
			needsLeader := slices.Contains([]string{"leader", "caught-up", "cluster"}, name)
			followsFromNoLeader := ov.cluster.Leader == "" && needsLeader
			if !followsFromNoLeader && !r.reportedElsewhere(name) {
				items = append(items, checkItem(m, name, detail))
			}
		}
	}
	return items
}

// reportedElsewhere reports whether a failing check is already covered by another item, so that
// [checkItem] need not report it.
func (r receivedReport) reportedElsewhere(check string) bool {
	switch check {
	case node.CommitsCheck, clockCheck:
		return true
	case podsCheck:
		return r.reviewsFail()
	case keysCheck:
		return r.Failing[unsealedCheck] != ""
	case node.NetworkCheck:
		return r.OtherGenesis != nil && r.OtherGenesis.Stops
	case ChainCheck:
		return r.Failing[node.NetworkCheck] != "" || (r.OtherGenesis != nil && r.OtherGenesis.Stops)
	}
	return strings.HasPrefix(check, "tls-")
}

func (ov *fullOverview) unreachableItem(m wire.MemberFigures) item {
	if ov.reports[m.ID].lostDisk {
		return lostDiskItem(m)
	}
	it := item{
		kind:    attention.MemberUnreachable,
		object:  m.ID,
		title:   m.Name + " is unreachable",
		since:   m.Heard,
		grace:   electionGrace,
		text:    "The cluster stops if another node fails.",
		command: clusterStatusCommand,
		action: "Start the node, or repair its network. " +
			"If it has a new address, run keysteward cluster join with that address.",
	}
	if n := ov.cluster.FailureTolerance; ov.cluster.Leader == "" {
		it.text = "It cannot help to elect a leader."
		it.action = "Start the node, or repair its network. " +
			"If it has a new address, restart the others with that in --peers."
	} else if n > 0 {
		it.text = "The cluster can lose " + format.Plural(n, "more node") + "."
	}
	return it
}

// AuthoritiesCheck names the check in a member's report that fails if its certificate authorities
// are unsafe or unusable.
const AuthoritiesCheck = "authorities"

// ChainCheck names the check in a member's report that fails if the answers of its beacon nodes
// contradict the network that the cluster has recorded. The member stays ready.
const ChainCheck = "chain"

func checkItem(m wire.MemberFigures, name, detail string) item {
	switch name {
	case unsealedCheck:
		return item{
			kind: attention.MemberSealed, object: m.ID, title: m.Name + " is sealed", grace: electionGrace,
			text:   withReason("It cannot lead or sign", detail),
			action: "Make one of its key-encryption keys available.", command: "keysteward seal verify",
		}
	case keysCheck:
		return item{
			kind:    attention.MemberKEK,
			object:  m.ID,
			title:   m.Name + " cannot use a key-encryption key",
			grace:   memberGrace,
			text:    withReason("It works, but needs a usable key when it restarts", detail),
			action:  "Make the key available again. Until then, restart no node and change no key.",
			command: "keysteward seal verify",
		}
	case AuthoritiesCheck:
		return item{
			kind:   attention.CertificateAuthority,
			object: m.ID,
			title:  m.Name + " has an unsuitable certificate authority",
			text:   withReason("A new cluster would refuse its TLS files", detail),
			action: "Replace the files as docs/runbook.md#a-certificate-authority-is-unsuitable " +
				"describes. The node reloads them.",
		}
	case node.NetworkCheck:
		return item{
			kind: attention.MemberNetwork, object: m.ID, title: m.Name + " has the flags of another network",
			text: withReason("It signs, pays and hands out nothing", detail),
			action: "Restart it with the flags of the data's network. " +
				"For another network, create a new cluster with empty volumes. " +
				"Only if the record is wrong, correct it with keysteward cluster set-network.",
		}
	case ChainCheck:
		return learnedNetworkItem(m, detail)
	case processorCheck:
		return item{
			kind: attention.MemberStarved, object: m.ID, title: m.Name + " lacks processor time", grace: memberGrace,
			text:   withReason("Its signatures can be late", detail),
			action: "Raise its CPU request, remove its CPU limit, or move other work off its machine.",
		}
	case diskSpeedCheck:
		return item{
			kind: attention.MemberSlowDisk, object: m.ID, title: m.Name + " has a slow disk", grace: memberGrace,
			text:   withReason("Signatures and elections that need it are late", detail),
			action: "Give it a faster volume, or move other work off its disk.",
		}
	case peersCheck:
		return item{
			kind: attention.MemberPeers, object: m.ID, title: m.Name + " has an outdated --peers", grace: electionGrace,
			text:   withReason("It could not find the cluster after the loss of its disk", detail),
			action: "Restart one member at a time, and only while the others are healthy.",
		}
	case diskCheck:
		return item{
			kind:   attention.MemberDisk,
			object: m.ID,
			title:  m.Name + " has a disk problem",
			text:   withReason("It is not ready", detail),
			action: "Check the volume; if it is full, enlarge it or free space. Delete nothing in the data folder.",
		}
	}
	return item{
		kind: attention.MemberCheck, object: m.ID, title: m.Name + " fails the check " + name, grace: memberGrace,
		text: withReason("Its /readyz reports", detail), action: "Read the node's log.",
	}
}

func learnedNetworkItem(m wire.MemberFigures, detail string) item {
	return item{
		kind: attention.MemberNetwork, object: m.ID, title: m.Name + " has the parameters of another network",
		text: withReason("It signs, pays and hands out nothing", detail),
		action: "If only the genesis time differs, restart it. Otherwise correct its beacon nodes, delete " +
			"network.json in its data folder, and restart it. After a reset of the network, create a new cluster.",
	}
}

func (ov *fullOverview) backupItems() (items []item) {
	b := ov.cluster.Backups
	if b.Failures > 0 {
		items = append(items, item{
			kind:    attention.BackupFailing,
			title:   "Backups fail",
			text:    withReason("The last backup to "+b.To+" failed", b.Reason.Detail),
			action:  "Repair the destination. The leader retries automatically.",
			command: "keysteward backup status",
		})
	}
	if b.Ahead != "" {
		items = append(items, item{
			kind: attention.StateRolledBack, title: "The cluster runs with outdated data",
			text: "Its own backup " + b.Ahead + " was ahead of its state, " +
				"so the data folders were rolled back, as by volume snapshots. " +
				"It can sign twice and give one keystore to two pods.",
			action: "Restore that backup now. " +
				"Only keysteward cluster recover is a safe way to start from a copy of a data folder.",
			command: "keysteward restore --stored " + b.Ahead + " --force-older",
		})
	}
	return items
}

func (ov *fullOverview) restoreItems(view *fsm.View) []item {
	if !view.RestoreOpen() {
		return nil
	}
	it := item{
		kind:             attention.RestoreUnconfirmed,
		title:            "Restore is not confirmed",
		since:            httpserver.Time(view.Meta().GetRestore().GetWallMs()),
		visibleToLimited: allCallers,
		text:             "No keys are assigned, no deposits are made, and the remote signer signs nothing.",
		action: "Stop the old cluster and every validator with a keystore that the assignments " +
			"do not list for it, then confirm. A key that signs in two places is slashed.",
		command: "keysteward restore status",
	}
	if ov.unused.Validators {
		it.action = "Stop the old cluster, then confirm."
		it.text = "Logical clouds do not change."
	}
	if ov.unused.Validators && ov.unused.Clouds {
		it.text = "The cluster has the state of a backup."
	}
	return []item{it}
}

// withReason completes a sentence with a colon, the detail and a period. The detail is worded like
// an error message, and can be empty.
func withReason(sentence, detail string) string {
	if detail == "" {
		return sentence + "."
	}
	return sentence + ": " + strings.TrimSuffix(detail, ".") + "."
}
