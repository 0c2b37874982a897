package checks

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/seal"
)

var (
	MemberSealed = &Kind{
		Code: "member-sealed", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardSealed", Runbook: "nodes-are-sealed",
		When: "a member has been sealed for 5 seconds",
	}
	MemberKEK = &Kind{
		Code: "member-kek", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardSealed", Runbook: "nodes-are-sealed",
		When: "for 30 seconds, an unsealed member has had an unavailable key-encryption key, or no key that would " +
			"unseal it after a restart",
	}
	CertificateAuthority = &Kind{
		Code: "certificate-authority", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "a-certificate-authority-is-unsuitable",
		When: "a member's CAs are unsuitable: a client certificate would be accepted as a member certificate, or a " +
			"key usage is missing",
	}
	MemberNetwork = &Kind{
		Code: "member-network", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "a-member-has-another-network",
		When: "a member's flags name a network that differs from the one recorded in the data",
	}
	MemberStarved = &Kind{
		Code: "member-starved", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardProcessorStarved", Runbook: "nodes-lack-processor-time",
		When: "for 30 seconds, a member has spent over a quarter of its time waiting for a processor",
	}
	MemberSlowDisk = &Kind{
		Code: "member-slow-disk", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardDiskSlow", Runbook: "a-disk-is-slow",
		When: "for 30 seconds, a member's disk syncs have taken at least a fifth of the heartbeat timeout",
	}
	MemberPeers = &Kind{
		Code: "member-peers", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: remedyTable,
		When: "the cluster has several members, but one member finds none of the others in its `--peers` or among " +
			"the names that continue their numbering",
	}
	MemberDisk = &Kind{
		Code: "member-disk", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardDiskTooLow", Runbook: "a-disk-is-full",
		When:  "a member has less than `--min-free-disk`, lost its data folder, or has a disk that hangs",
		Notes: []string{"A [disk that hangs](../runbook.md#a-disk-hangs) fires `KeystewardDiskHangs` instead."},
	}
	MemberCheck = &Kind{
		Code: "member-check", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardNotReady", Runbook: remedyTable,
		When: "a check in a member's `/readyz` has failed for 30 seconds, and no other item covers it",
	}
)

var memberReadiness = Check{
	Kinds: []*Kind{
		MemberSealed, MemberKEK, CertificateAuthority, MemberNetwork, MemberStarved,
		MemberSlowDisk, MemberPeers, MemberDisk, MemberCheck,
	},
	Find: readinessItems,
}

// readinessItems returns an item for each failing check of a member's /readyz.
func readinessItems(f *facts.Facts) (items []Item) {
	for m, r := range f.Reachable() {
		for name, detail := range r.Failing {
			needsLeader := slices.Contains([]string{facts.LeaderCheck, "caught-up", facts.ClusterCheck}, name)
			followsFromNoLeader := f.Cluster.Leader == "" && needsLeader
			if !followsFromNoLeader && !reportedElsewhere(r, name) {
				items = append(items, readinessItem(m, name, detail))
			}
		}
	}
	return items
}

// reportedElsewhere reports whether a failing check is already covered by another item, so that
// [readinessItem] need not report it.
func reportedElsewhere(r facts.MemberReport, check string) bool {
	switch check {
	case node.CommitsCheck, facts.ClockCheck:
		return true
	case facts.PodsCheck:
		return reviewsFail(r)
	case facts.KeysCheck:
		return r.Failing[facts.UnsealedCheck] != ""
	case node.NetworkCheck:
		return r.OtherGenesis != nil && r.OtherGenesis.Stops
	case facts.ChainCheck:
		return r.Failing[node.NetworkCheck] != "" || (r.OtherGenesis != nil && r.OtherGenesis.Stops)
	}
	return strings.HasPrefix(check, "tls-")
}

func readinessItem(m wire.MemberFigures, name, detail string) Item {
	switch name {
	case facts.UnsealedCheck:
		return Item{
			Kind: MemberSealed, Object: m.ID, Title: m.Name + " is sealed", Grace: electionGrace,
			Text:   withReason("It cannot lead or sign", detail),
			Action: "Make one of its key-encryption keys available.", Command: "keysteward seal verify",
		}
	case facts.KeysCheck:
		return keyEncryptionItem(m, detail)
	case facts.AuthoritiesCheck:
		return Item{
			Kind:   CertificateAuthority,
			Object: m.ID,
			Title:  m.Name + " has an unsuitable certificate authority",
			Text:   withReason("Its TLS files would be rejected when a new cluster is created", detail),
			Action: "Replace the files as described in docs/runbook.md#a-certificate-authority-is-unsuitable. The " +
				"node reloads them.",
		}
	case node.NetworkCheck:
		return Item{
			Kind: MemberNetwork, Object: m.ID, Title: m.Name + " has the flags of another network",
			Text: withReason("It does not sign, pay or assign keys", detail),
			Action: "Restart it with the flags of the network that the data belongs to. To use another network, " +
				"create a new cluster with empty volumes. " +
				"Only if the recorded network is wrong, correct it with keysteward cluster set-network.",
		}
	case facts.ChainCheck:
		return learnedNetworkItem(m, detail)
	case facts.ProcessorCheck:
		return Item{
			Kind: MemberStarved, Object: m.ID, Title: m.Name + " lacks processor time", Grace: memberGrace,
			Text:   withReason("Its signatures can be late", detail),
			Action: "Raise its CPU request, remove its CPU limit, or move other work off its machine.",
		}
	case facts.DiskSpeedCheck:
		return Item{
			Kind: MemberSlowDisk, Object: m.ID, Title: m.Name + " has a slow disk", Grace: memberGrace,
			Text:   withReason("Signatures and elections that depend on it are delayed", detail),
			Action: "Give it a faster volume, or move other work off its disk.",
		}
	case facts.PeersCheck:
		return Item{
			Kind: MemberPeers, Object: m.ID, Title: m.Name + " has an outdated --peers", Grace: electionGrace,
			Text:   withReason("If it lost its disk, it could not find the cluster again", detail),
			Action: "Restart one member at a time, and only while the others are healthy.",
		}
	case facts.DiskCheck:
		return Item{
			Kind:   MemberDisk,
			Object: m.ID,
			Title:  m.Name + " has a disk problem",
			Text:   withReason("It is not ready", detail),
			Action: "Check the volume. If it is full, enlarge it or free up space. " +
				"Do not delete anything in the data folder.",
		}
	}
	return Item{
		Kind: MemberCheck, Object: m.ID, Title: m.Name + " fails the check " + name, Grace: memberGrace,
		Text: withReason("Its /readyz reports", detail), Action: "Read the node's log.",
	}
}

func keyEncryptionItem(m wire.MemberFigures, detail string) Item {
	it := Item{
		Kind:    MemberKEK,
		Object:  m.ID,
		Title:   m.Name + " cannot use a key-encryption key",
		Grace:   memberGrace,
		Text:    withReason("It works, but needs a usable key when it restarts", detail),
		Action:  "Make the key available again. Until then, do not restart nodes or change keys.",
		Command: "keysteward seal verify",
	}
	if seal.IsOnlyRotating(detail) {
		it.Title = m.Name + " has a KMS plugin that uses two versions of its key"
		it.Text = withReason("The key is available, but its rotation cannot finish", detail)
		it.Action = "Keep both versions enabled in the KMS. If this lasts, check the plugin's configuration and log."
		it.Command = "keysteward seal status"
	}
	return it
}

func learnedNetworkItem(m wire.MemberFigures, detail string) Item {
	return Item{
		Kind: MemberNetwork, Object: m.ID, Title: m.Name + " has the parameters of another network",
		Text: withReason("It does not sign, pay or assign keys", detail),
		Action: "If only the genesis time differs, restart it. Otherwise correct its beacon nodes, delete " +
			"network.json in its data folder, and restart it. After a reset of the network, create a new cluster.",
	}
}
