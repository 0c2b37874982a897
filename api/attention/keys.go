package attention

import "github.com/keysteward/keysteward/api/wire"

// These kinds are about keys, their pools and their holders.
var (
	KeyFrontRun = declare(Kind{
		code: "key-front-run", severity: critical, area: wire.AreaKeys,
		alert: generalAlert, runbook: "a-deposit-was-front-run",
		when: "another party took the deposit of a new key within 24 hours",
	})
	RetiredKeyDeposited = declare(Kind{
		code: "retired-key-deposited", severity: critical, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "an [offered key](../validators/pools.md#a-customer) got a deposit after it was retired",
	})
	KeysWithoutPool = declare(Kind{
		code: "keys-without-pool", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "adopted keys [wait for a pool](restores.md#offered-and-adopted-keys)",
	})
	ExitRefused = declare(Kind{
		code: "exit-refused", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "an-exit-was-refused",
		when: "the [ejector's webhook](../validators/pools.md#lido) refused a request, " +
			"and the validator does not exit yet",
		notes: []string{"The item lasts at most a day, or 20 minutes if the validator is unknown."},
	})
	ExitOverdue = declare(Kind{
		code: "exit-overdue", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "an-exit-is-overdue",
		when: "the chain lacks a [submitted exit](../validators/validators.md#voluntary-exit) " +
			"after four epochs; one item for each pool",
	})
	ExitLimit = declare(Kind{
		code: "exit-limit", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "an-exit-was-refused",
		when: "a pool has reached [`--max-exits-per-day`](../validators/validators.md#limit-exits)",
	})
	KeystoresAllowed = declare(Kind{
		code: "keystores-allowed", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "a pool's [ban on keystores](../validators/pools.md#keep-secrets-in-the-cluster) " +
			"was lifted within the last day",
	})
	AccessSpansPools = declare(Kind{
		code: "access-spans-pools", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "a rule of `--pods`, or a token for a namespace or pod, " +
			"[names no pool](access.md#pods) and reaches several",
	})
	PodWaiting = declare(Kind{
		code: "pod-waiting", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardPodsWait", runbook: remedyTable,
		when: "a request for keys is an hour old",
	})
	QuarantineUnproven = declare(Kind{
		code: "quarantine-unproven", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardKeysRest", runbook: "keys-stay-in-quarantine",
		when: "keys have been quarantined for 2 minutes without proof of termination",
	})
	KeysUnconfirmed = declare(Kind{
		code: "keys-unconfirmed", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "imported or adopted keys wait for an operator confirmation",
	})
)
