package attention

import "github.com/keysteward/keysteward/api/wire"

// These kinds are about members, credentials and backups.
var (
	NoLeader = declare(Kind{
		code: "no-leader", severity: critical, area: wire.AreaCluster,
		alert: "KeystewardNoLeader", runbook: "no-leader",
		when:  "the node has had no leader for 5 seconds, or since its start if no other member has one",
		notes: []string{"A removed node that still runs has this item at once, and says that it was removed."},
	})
	WritesStalled = declare(Kind{
		code: "writes-stalled", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "writes-do-not-commit",
		when: "a leader is elected, but its writes have not been committed for 5 seconds",
	})
	StateRolledBack = declare(Kind{
		code: "state-rolled-back", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "volumes-were-rolled-back",
		when: "the leader found a scheduled backup that is ahead of its state",
	})
	RestoreUnconfirmed = declare(Kind{
		code: "restore-unconfirmed", severity: critical, area: wire.AreaCluster,
		alert: "KeystewardRestoreOpen", runbook: "restore-a-backup",
		when: "a restored backup is not confirmed",
	})
	RestoreRedirects = declare(Kind{
		code: "restore-redirects", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "restore-a-backup",
		when: "a pool's fee recipient or withdrawal address differs between " +
			"a restored backup and the state that it replaced, and the pool was not applied since",
	})
	RemovedKEKRestored = declare(Kind{
		code: "removed-kek-restored", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "restore-a-backup",
		when: "a restore has undone the removal of a key-encryption key, and the leader has not removed it again",
	})
	RestoreDisputes = declare(Kind{
		code: "restore-disputes", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: "restore-a-backup",
		when: "a restore withholds from pools or clouds what their backup grants, until they are applied again",
	})
	CertificateAuthority = declare(Kind{
		code: "certificate-authority", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "a-certificate-authority-is-unsuitable",
		when: "a member's CAs are unsuitable: a caller's certificate can make a member, or a key usage is missing",
	})
	MemberNetwork = declare(Kind{
		code: "member-network", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "a-member-has-another-network",
		when: "a member's flags name another network than the one to which the data belongs",
	})
	TokenReviewsFail = declare(Kind{
		code: "token-reviews-fail", severity: critical, area: wire.AreaCluster,
		alert: "KeystewardTokenReviewsFail", runbook: "kubernetes-does-not-review-tokens",
		when: "most of a member's requests " +
			"to Kubernetes to review [pod tokens](access.md#pods) have failed for 45 seconds",
	})
	MemberUnreachable = declare(Kind{
		code: "member-unreachable", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: "a-node-is-down",
		when: "a member has not answered for 5 seconds, or runs with an empty data folder",
	})
	MemberUndialable = declare(Kind{
		code: "member-undialable", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardMemberUndialable", runbook: "a-member-cannot-be-dialed",
		when: "a member reaches another one, which cannot connect to it, " +
			"or two running voters have not reached each other for 30 seconds",
	})
	MemberSlowDisk = declare(Kind{
		code: "member-slow-disk", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardDiskSlow", runbook: "a-disk-is-slow",
		when: "a member's syncs have taken a fifth of the heartbeat timeout or more for 30 seconds",
	})
	MemberStarved = declare(Kind{
		code: "member-starved", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardProcessorStarved", runbook: "nodes-lack-processor-time",
		when: "a member has waited for a processor over a quarter of the time for 30 seconds",
	})
	MemberClock = declare(Kind{
		code: "member-clock", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: "a-clock-is-wrong",
		when: "a member's [clock](../validators/validators.md#clocks) " +
			"has differed by more than 3 seconds for 30 seconds",
	})
	MemberLagging = declare(Kind{
		code: "member-lagging", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: remedyTable,
		when: "for 30 seconds, a member has lacked over 1,000 log entries, or has applied none while others do",
	})
	MemberSealed = declare(Kind{
		code: "member-sealed", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardSealed", runbook: "nodes-are-sealed",
		when: "a member has been sealed for 5 seconds",
	})
	MemberKEK = declare(Kind{
		code: "member-kek", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardSealed", runbook: "nodes-are-sealed",
		when: "for 30 seconds, an unsealed member has had an unavailable key-encryption key, " +
			"or none that would unseal it again",
	})
	MemberDisk = declare(Kind{
		code: "member-disk", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardDiskTooLow", runbook: "a-disk-is-full",
		when:  "a member has less than `--min-free-disk`, lost its data folder, or has a disk that hangs",
		notes: []string{"A [disk that hangs](../runbook.md#a-disk-hangs) fires `KeystewardDiskHangs` instead."},
	})
	MemberPeers = declare(Kind{
		code: "member-peers", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: remedyTable,
		when: "in a cluster of several, neither a member's `--peers` nor their series has another member",
	})
	MemberCheck = declare(Kind{
		code: "member-check", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardNotReady", runbook: remedyTable,
		when: "a line of a member's `/readyz` that has no item of its own has failed for 30 seconds",
	})
	CertificateExpiring = declare(Kind{
		code: "certificate-expiring", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardCertificateNotRenewed", runbook: "a-certificate-has-expired",
		when: "a member's TLS certificate expires soon or has expired, or its new files are invalid",
	})
	EntryIgnored = declare(Kind{
		code: "entry-ignored", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: remedyTable,
		when: "an entry in the node's file of tokens, certificates or OIDC roles is ignored, " +
			"because it has an [empty field](../reference/input-files.md#empty-values)",
	})
	CallerCertificate = declare(Kind{
		code: "caller-certificate", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardCertificateNotRenewed", runbook: "a-certificate-has-expired",
		when: "a [client certificate in use](access.md#client-certificates) at the API, " +
			"such as the administrator's, is in the last sixth of its life or has expired",
	})
	TokenExpiring = declare(Kind{
		code: "token-expiring", severity: warning, area: wire.AreaCluster,
		alert: "KeystewardTokenEnds", runbook: "a-token-expires",
		when: "a pod's token, or another one in use, " +
			"is in the [last sixth of its life](access.md#expiry) or has expired",
	})
	BackupFailing = declare(Kind{
		code: "backup-failing", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: remedyTable,
		when: "the last scheduled backup failed",
	})
	ConfirmationDiffers = declare(Kind{
		code: "confirmation-differs", severity: warning, area: wire.AreaCluster,
		alert: generalAlert, runbook: remedyTable,
		when: "members have had different settings for confirming attestations for 5 minutes",
	})
)
