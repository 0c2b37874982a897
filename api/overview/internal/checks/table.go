package checks

// table lists every check. Its order matters only within a kind: of more than [MaxPerCode] items,
// the first are listed.
var table = []*Check{
	// The cluster and its members.
	&missingLeader,
	&stalledCommits,
	&laggingMembers,
	&unreachableMembers,
	&memberClocks,
	&memberReadiness,
	&scheduledBackups,
	&pqCaches,
	&openRestore,
	&disputesOfRestore,

	// Credentials.
	&memberCertificates,
	&callerCertificates,
	&expiringTokens,
	&tokenReviews,
	&ignoredEntries,
	&broadGrants,
	&slowedCallers,
	&signIns,

	// Deposits and exits.
	&pendingDeposits,
	&seedSearch,
	&seedUse,
	&blsCredentials,
	&ignoredStakeChanges,
	&lateExits,
	&exitLimits,
	&refusedExits,
	&massExits,

	// Keys and their holders.
	&unconfirmedKeys,
	&unplacedKeys,
	&misplacedKeys,
	&paidAfterRetirement,
	&retiredKeys,
	&slashedKeys,
	&signedInQuarantine,
	&pausedSigning,
	&liftedBans,
	&unprovenQuarantines,
	&waitingPods,

	// The remote signer, its clients and their duties.
	&signingConflicts,
	&refusedSignatures,
	&voteConfirmation,
	&unverifiedVotes,
	&poolCoverage,
	&podFaults,
	&silentKeys,
	&missedDuties,
	&mispaidBlocks,
	&failedProposals,
	&outdatedClients,
	&clientSettings,
	&clientKeystores,
	&proxyAddresses,

	// The beacon chain.
	&beaconNodes,
	&unreadableDuties,
	&chainOutlook,
	&forkReadiness,
	&pqDeadline,
	&pqProblems,
	&pqChainReading,
	&pqPods,
	&chainStandstill,
	&otherGenesis,
	&waitingSources,
	&keystoreSources,

	// Logical clouds.
	&cloudProblems,
	&kubernetesClusters,
	&suspendedIdentities,
}
