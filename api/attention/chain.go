package attention

import "github.com/keysteward/keysteward/api/wire"

// These kinds are about what the beacon chain shows.
var (
	ValidatorSlashed = declare(Kind{
		code: "validator-slashed", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardValidatorSlashed", runbook: remedyTable,
		when: "a block has slashed a validator; until 24 hours after its key is retired",
	})
	BeaconNode = declare(Kind{
		code: "beacon-node", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardBeaconNodeDown", runbook: remedyTable,
		when: "the leader has been unable to use one of its beacon nodes for 30 seconds; " +
			"for 15 minutes if it is syncing",
		notes: []string{
			"It also names a beacon node whose head is [behind](../validators/deposits.md#several-beacon-nodes).",
		},
	})
	PoolStopped = declare(Kind{
		code: "pool-stopped", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardPoolStopped", runbook: "duties-are-missed",
		when: "no key of a pool attested in the last epoch read; in a pool of fewer than four keys, for four epochs",
	})
	BlockPaidElsewhere = declare(Kind{
		code: "block-paid-elsewhere", severity: critical, area: wire.AreaKeys,
		alert: generalAlert, runbook: "fees-go-to-another-address",
		when: "a block of the last hour [paid another address](../validators/duties.md#who-was-paid) " +
			"than its pool's fee recipient",
	})
	BlockLost = declare(Kind{
		code: "block-lost", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "blocks-are-lost",
		when: "the last block that was signed " +
			"for a pod of a shared pool [was lost](../validators/shared-pools.md#results-of-a-pod)",
		notes: []string{"The item ends after an hour, " +
			"with a good block of the pod or a new leader, or when the pod is paused or leaves."},
	})
	// BlockMissed fires no alert, because one missed block can be bad luck. Repeated misses raise
	// [ProposalsFailing].
	BlockMissed = declare(Kind{
		code: "block-missed", severity: warning, area: wire.AreaKeys,
		alert: noAlert, runbook: "blocks-are-lost",
		when: "proposals of the last hour were missed; one item for each pool and reason",
	})
	PayloadLost = declare(Kind{
		code: "payload-lost", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardProposalsFailing", runbook: "blocks-are-lost",
		when: "a block of the last hour earned no fees, because the chain lacks its payload",
	})
	ProposalsFailing = declare(Kind{
		code: "proposals-failing", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardProposalsFailing", runbook: "blocks-are-lost",
		when: "a pool lost three blocks or payloads within an hour, or two in a row",
		notes: []string{
			"Five good blocks in a row end the item. At the next loss, all losses of the hour count again.",
		},
	})
	ForkUnknown = declare(Kind{
		code: "fork-unknown", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardForkUnsupported", runbook: "a-fork-is-not-supported",
		when: "this version does not know the chain's fork, " +
			"or [one of the next 14 days](../validators/forks.md#later-forks)",
	})
	ForkUnprepared = declare(Kind{
		code: "fork-unprepared", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardForkUnprepared", runbook: "prepare-for-a-fork",
		when: "within 14 days of Gloas, a beacon node, a validator client or a pool is " +
			"[not ready for it](../validators/forks.md#what-status-checks)",
	})
	SlotLength = declare(Kind{
		code: "slot-length", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardForkUnsupported", runbook: "a-fork-is-not-supported",
		when: "the chain's slots have another length than the cluster assumes, now or within 14 days",
	})
	ChainNotFinalizing = declare(Kind{
		code: "chain-not-finalizing", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "the finalized epoch is more than five epochs old",
	})
	ChainWithoutBlocks = declare(Kind{
		code: "chain-without-blocks", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "the-chain-has-no-blocks",
		when: "a custom network has no recent blocks while " +
			"keys wait for a check or because of a restore, or it has none an epoch after genesis",
	})
	NetworkReset = declare(Kind{
		code: "network-reset", severity: critical, area: wire.AreaCluster,
		alert: generalAlert, runbook: "the-network-was-reset",
		when: "a beacon node of a custom network has the cluster's root and fork version, but another genesis time",
	})
	KeyRunsElsewhere = declare(Kind{
		code: "key-runs-elsewhere", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardKeyRunsElsewhere", runbook: "a-key-runs-elsewhere",
		when: "a key [signed outside the cluster](../validators/duties.md#keys-that-run-elsewhere), or a " +
			"[restore](restores.md#decide-disputes) has paused it because it may do so",
	})
	DutiesMissed = declare(Kind{
		code: "duties-missed", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardDutiesMissed", runbook: "duties-are-missed",
		when: "a pod or a shared pool [misses attestations or sync committee messages](../validators/duties.md#duties)",
	})
	VotesWrong = declare(Kind{
		code: "votes-wrong", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "duties-are-missed",
		when: "for three epochs, most attestations of a pod " +
			"or a shared pool had a [wrong head or target](../validators/duties.md#wrong-votes)",
	})
	KeysIdle = declare(Kind{
		code: "keys-idle", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardDutiesMissed", runbook: "duties-are-missed",
		when: "active validators with free keys missed two epochs",
	})
	DutiesUnknown = declare(Kind{
		code: "duties-unknown", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "for an epoch, a usable beacon node has not answered about duties, " +
			"or the chain has had too few votes to end a quarantine",
		notes: []string{
			"It is also listed after two epochs without an answer about forks, finality or queued deposits.",
		},
	})
)
