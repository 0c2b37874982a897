package events

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func titleOf(a *fsmpb.Audit) string {
	action := a.GetAction()
	switch {
	case action == "key.sign": // Only refused signatures are recorded.
		return "Signature refused"
	case refusalOf(a) != "":
		return "Request rejected"
	case titles[action] != "":
		return titles[action]
	}
	if noun, verb, _ := strings.Cut(action, "."); nouns[noun] != "" && slices.Contains([]string{"create", "change", "delete"}, verb) {
		return nouns[noun] + " " + verb + "d"
	}
	return action
}

var nouns = map[string]string{
	"project": "Project", "provider": "Cluster provider", "cluster": "Kubernetes cluster", "cloud": "Cloud",
	"reference": "Cluster reference", "permission": "Permission", "quota": "Quota", "key-values": "Key-value pairs",
}

var titles = map[string]string{ //nolint:gosec // no credentials
	"account.advance":            "Nonces used by another party",
	"account.open":               "Funding account added",
	"account.settle":             "Next nonce found",
	"account.stop":               "Deposits stopped",
	"allocation.drop":            "Retired keys left a pod",
	"allocation.free":            "Keys freed",
	"allocation.grant":           "Keys assigned",
	"allocation.holder":          "Pod status changed",
	"allocation.node":            "Kubernetes node recorded",
	"allocation.proof":           "Termination proven",
	"allocation.request":         "Keys requested",
	"allocation.rest":            "Keys quarantined",
	"allocation.wake":            "Keys assigned again",
	"allocation.withdraw":        "Request withdrawn",
	"backup.make":                "Backup created",
	"certificate.approve":        "CSR approved",
	"certificate.denied":         "CSR denied",
	"certificate.failed":         "Certificate failed",
	"certificate.issue":          "Certificate issued",
	"certificate.lost":           "CSR lost",
	"certificate.request":        "CSR planned",
	"certificate.requested":      "CSR created",
	"cloud.apply":                "Cloud applied",
	"cloud.instantiate":          "Cloud instantiation started",
	"cloud.keep-namespace":       "Namespace of a cloud kept",
	"cloud.identity":             "Identity of a cloud user changed",
	"cloud.key":                  "Cloud key created",
	"cloud.remove":               "Cloud removed from a cluster",
	"cloud.rotate-key":           "Cloud key rotated",
	"cloud.state":                "Cloud state changed",
	"cloud.terminate":            "Cloud termination started",
	"cloud.update":               "Cloud updated",
	"cluster.identify":           "Kubernetes cluster identified",
	"cluster.move":               "Clouds moved to a rebuilt cluster",
	"deposit.final":              "Deposit final",
	"deposit.lost":               "Deposit transaction lost",
	"deposit.replace":            "Deposit fee raised",
	"deposit.sign":               "Deposit signed",
	"deposit.unmined":            "Deposit removed by a reorg",
	"deposits.mined":             "Deposits included",
	"deposits.resume":            "Deposits resumed",
	"deposits.sent":              "Deposits sent",
	"person.suspend":             "Person suspended",
	"person.link":                "Suspension extended to a subject",
	"person.resume":              "Suspension lifted",
	"network.observe":            "Genesis time recorded",
	"network.set":                "Network corrected",
	"feature-level.raise":        "Feature level raised",
	"key.active":                 "Key active after its confirmation",
	"key.inactive":               "Key inactive on the chain",
	"signing.pause":              "Signing paused",
	"signing.resume":             "Signing resumed",
	"key.adopt":                  "Key adopted",
	"key.deposit-found":          "Deposit found",
	"key.deposit-missing":        "Deposit missing",
	"key.disclose":               "Keystores downloaded",
	"key.exit":                   "Exit signed",
	"key.export":                 "Key exported",
	"key.free":                   "Key freed",
	"key.confirm-chain":          "Chain of former signers confirmed",
	"key.history":                "Signing history imported",
	"key.import":                 "Key imported",
	"key.move":                   "Key moved to another pool",
	"key.proof":                  "Stop confirmed",
	"key.register":               "Offered key registered",
	"key.retire":                 "Key retired",
	"key.sign-deposit":           "Deposit data signed",
	"key.skip":                   "Seed index skipped",
	"key.waive-deposit":          "Key accepted without a deposit",
	"keyring.add":                "Key-encryption key added",
	"keyring.install":            "Keyring created",
	"keyring.prune":              "Old data keys deleted",
	"keyring.remove":             "Key-encryption key removed",
	"keyring.reseal":             "Secrets re-encrypted",
	"keyring.rewrap":             "Root key re-encrypted",
	"keyring.rotate":             "Data key rotated",
	"keys.generate":              "Keys generated",
	"keys.offer":                 "Keys offered",
	"keys.registered":            "Earlier deposit data confirmed",
	"kubeconfig.disclose":        "Kubeconfig downloaded",
	"leadership.transfer":        "Leadership transfer started",
	"lease.begin":                "Lease started",
	"member.promote":             "Member promoted",
	"member.remove":              "Member removed",
	"member.set":                 "Member announced",
	"pool.builders":              "Builders of a pool changed",
	"pool.delete":                "Pool deleted",
	"pool.keep-fee-recipient":    "Fee recipient kept after a restore",
	"pool.leave":                 "Pod left a shared pool",
	"pool.pod":                   "Pod of a shared pool changed",
	"pool.put":                   "Pool applied",
	"restore.abandon":            "Restore abandoned",
	"restore.allow-replacements": "Confirmation of a restore requested",
	"restore.confirm":            "Restore confirmed",
	"restore.finish":             "Backup restored",
	"restore.hold":               "Payments held after a restore",
	"restore.stage":              "Backup upload started",
	"seed.install":               "Seed set",
	"seed.search":                "Seed checked for deposits",
	"session.begin":              "Leader elected",
	"spare-keys.set":             "Spare keys set",
	"stake.accepted":             "Beacon chain accepted a request",
	"stake.ignored":              "Beacon chain ignored a request",
	"stake.unverified":           "Effect of a request is unknown",
	"stake.finish":               "Stake change finished",
	"stake.plan":                 "Stake change planned",
	"stake.sign":                 "Stake change signed",
	"token.extend":               "Access token extended",
	"token.confirm":              "Access token reactivated",
	"token.create":               "Access token created",
	"token.revoke":               "Access token revoked",
}
