package attention

import "github.com/keysteward/keysteward/api/wire"

// These kinds are about deposits and stake changes.
var (
	DepositsStopped = declare(Kind{
		code: "deposits-stopped", severity: critical, area: wire.AreaDeposits,
		alert: generalAlert, runbook: "deposits-are-stopped",
		when: "another program used the funding account, a deposit was front-run, " +
			"the chain runs an [unknown fork](../validators/forks.md#later-forks), " +
			"or a restore [holds payments](restores.md#resume-payments) or found no key for a transaction",
	})
	SeedMissing = declare(Kind{
		code: "seed-missing", severity: warning, area: wire.AreaDeposits,
		alert: generalAlert, runbook: remedyTable,
		when: "there is no seed, and either pods need new keys, or the cluster has a network or a pool but no key",
	})
	SeedUnsearched = declare(Kind{
		code: "seed-unsearched", severity: warning, area: wire.AreaDeposits,
		alert: generalAlert, runbook: remedyTable,
		when: "for 30 seconds, the cluster has had a network and a seed, " +
			"but no key and no execution client to search for its deposits",
	})
	FundsLow = declare(Kind{
		code: "funds-low", severity: warning, area: wire.AreaDeposits,
		alert: "KeystewardDepositsWaitForMoney", runbook: remedyTable,
		when: "the funding account cannot pay the next deposit",
	})
	DepositsWaiting = declare(Kind{
		code: "deposits-waiting", severity: warning, area: wire.AreaDeposits,
		alert: "KeystewardDepositsWait", runbook: remedyTable,
		when: "deposits have [waited](../runbook.md#deposits-wait) for 30 seconds",
		notes: []string{"The item waits 15 to 60 minutes if the reason is syncing or indexing. " +
			"Limits that you set count only while pods wait."},
	})
	BLSDeposits = declare(Kind{
		code: "bls-deposits", severity: warning, area: wire.AreaDeposits,
		alert: generalAlert, runbook: remedyTable,
		when: "the servers pay with [`--bls-withdrawal`](../validators/stakes.md#bls-credentials) " +
			"on a public network, or before an unknown fork",
	})
	StakeChangeIgnored = declare(Kind{
		code: "stake-change-ignored", severity: warning, area: wire.AreaDeposits,
		alert: generalAlert, runbook: remedyTable,
		when: "the beacon chain [ignored a request](../validators/stakes.md#what-the-beacon-chain-did) within 24 hours",
	})
)
