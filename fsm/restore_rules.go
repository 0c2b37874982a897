package fsm

// restorePolicy says what a restore does with a table, or with a field of a table's rows.
type restorePolicy int

const (
	// fromBackup data returns to its value in the backup.
	fromBackup restorePolicy = iota + 1
	// fromDiscarded data keeps its value in the running cluster.
	fromDiscarded
	// merged data combines both states, so that whatever stops signing or paying in either state
	// still stops it.
	merged
	// madeSafe data comes from the backup, and is changed because the cluster may have used it
	// after the backup was made.
	madeSafe
	// dropped data is taken from neither state.
	dropped
)

// restoreRule has the policy for a table's rows. If their fields have different policies, it lists
// the names of all fields.
type restoreRule struct {
	rows   restorePolicy
	fields map[restorePolicy]string
}

// restoreRules declares what [restoreTxn.rewind] does. A fact about the outside world must be
// merged, because a fact that a restore forgets no longer forbids anything. Tests require a rule
// for every table and field, and compare each restore in their simulation with the rules. The
// fields that an operator sets also declare their [fsmpb.Side].
var restoreRules = map[string]restoreRule{
	tableMeta: {madeSafe, map[restorePolicy]string{
		fromBackup: "cluster_id cluster_time_ms next_request next_deposit " +
			"final_block network seal next_signing_refusal audit_kept audit_refusals " +
			"audit_refusals_at_ms audit_left_out last_unnamed_generation lifted_suspensions",
		fromDiscarded: "feature_level mark last_withdrawal",
		merged: "fence next_index next_key generation restore offers next_remote_pod " +
			"running_hash applied_index applied_term highest_justified former_justified grave_changes",
		madeSafe: "key_counts deposit_counts next_audit first_audit audit_anchor",
		dropped:  "session session_node seed_search staging",
	}},
	tableMembers: {rows: fromDiscarded},
	tableSecrets: {rows: fromBackup},
	tableStaging: {rows: dropped},
	tableAudit:   {rows: madeSafe}, // recordRestore
	tableTokens:  {rows: merged},   // Tokens are suspended; markRevokedTokens

	tableSuspensions: {rows: merged}, // keepSuspensions
	tablePersonMarks: {rows: merged}, // keepSuspensions

	tableUndoneImports: {rows: merged}, // noteDiscardedImports

	tableKeys: {madeSafe, map[restorePolicy]string{
		// rewindKey, carryBlocks, carryErasures, keepOffered, keepMoves
		fromBackup: "pubkey ordinal index imported " +
			"returned proven_second validator_status validator_index effective_balance_gwei",
		merged: "state retired_reason retired_detail paused origin adopted sealed",
		madeSafe: "restored holder former_holder lowers_losses fence proof proof_fence proven_wall_ms " +
			"free_at_ms deposit_check",
		dropped: "reserved_by",
	}},
	tableAllocations: {rows: madeSafe}, // rewindAllocation
	tableRequests:    {rows: dropped},
	tableErasures:    {rows: merged}, // carryErasures
	tableLostKeys:    {rows: merged}, // keepLostKeys

	tableSigningHistory:  {rows: merged}, // rewindHistories
	tableSigningRefusals: {rows: fromBackup},
	tableRemotePods:      {rows: merged}, // keepRemotePods
	tablePauses:          {rows: merged}, // keepPauses, carryBlocks, carryKeystores

	tableAccounts: {merged, map[restorePolicy]string{ // keepAccounts
		fromBackup: "chain_id genesis_hash address first_nonce next_nonce resumed_nonce given_up unknown_forks",
		merged:     "stop",
		madeSafe:   "unsettled",
	}},
	tableDeposits:     {rows: madeSafe}, // Those that were never signed are dropped.
	tableStakeChanges: {rows: merged},   // rewindStakeChanges
	tableStatus:       {rows: fromBackup},
	tableCountedExits: {rows: merged}, // keepCountedExits

	tableSubmittedExits: {rows: merged}, // keepSubmittedExits
	tableCredentials:    {rows: fromBackup},

	tablePools: {merged, map[restorePolicy]string{ // keepPools, keepKeystoreBans, narrowPools
		fromBackup: "id name added_terms",
		merged:     "settings terms counted deleted keystores_allowed_by keystores_allowed_wall_ms disputed",
	}},
	tableTerms:     {rows: merged}, // keepPools
	tableOffers:    {rows: fromBackup},
	tablePoolPods:  {rows: dropped},
	tableLastMoves: {rows: merged}, // keepMoves

	tableObjects:      {rows: merged}, // narrowClouds, rewindClouds, suspendIdentities
	tableCertificates: {rows: madeSafe},
}
