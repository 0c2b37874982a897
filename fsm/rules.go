package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// A rule is a decision that some feature level has changed. Its value is that level.
//
// In a cluster that is up to date every rule holds, so read w.follows(rule) as true. The branch for
// false decides the entries that were written at a lower level. That branch must never change, and
// the functions that only it needs are in the files legacy_*.go.
type rule uint32

func (r rule) holdsAt(level uint32) bool { return level >= uint32(r) }

func (r rule) holdsIn(m *fsmpb.Meta) bool { return r.holdsAt(m.GetFeatureLevel()) }

func (w *entryTxn) follows(r rule) bool { return r.holdsIn(w.meta) }

// These rules came with [RefusalCodeLevel].
const (
	// An audit record stores a refusal as a reason with arguments. Before, it stored a sentence.
	refusalsAreCodes rule = RefusalCodeLevel
)

// These rules came with [ExportLevel].
const (
	// A cloud can be changed while it is applied.
	liveCloudsChange rule = ExportLevel
	// The user of a cloud can have an access token.
	cloudUsersHaveTokens rule = ExportLevel
	// A deposit records when it reached each state.
	depositStepsAreTimed rule = ExportLevel
	// A retired key can be imported again.
	retiredKeysReturn rule = ExportLevel
	// An imported key waits until its deposit is found, if a member makes deposits.
	importsNeedADeposit rule = ExportLevel
)

// These rules came with [PoolLevel].
const (
	// Commands and tokens can name pools. Before, such a name was ignored.
	poolsExist rule = PoolLevel
	// A pod can have an access token.
	podsHaveTokens rule = PoolLevel
	// Requests wait for keys that will become free. Before, new keys were paid for.
	requestsAwaitDueKeys rule = PoolLevel
	// The high indexes of the seed are reserved for keys that other parties pay for.
	offersHaveOwnIndexes rule = PoolLevel
	// A key whose deposit was front-run is retired for that reason, and gets no top-up.
	frontRunKeysAreRetired rule = PoolLevel
	// A stake change records whether the beacon chain accepted it.
	stakeChangesHaveVerdicts rule = PoolLevel
	// A proof of termination records its cluster time, and can await a check of the chain.
	proofsAreDated rule = PoolLevel
	// If one pod may skip the wait of a key, the wait still applies to other pods.
	keysKeepTheirWait rule = PoolLevel
	// An unknown signing history gets its watermark at the time when the key's last user stopped.
	// Before, the watermark was at the current time.
	watermarksFollowProofs rule = PoolLevel
	// A refused signature names a watermark or a lost race as its cause.
	conflictsAreExplained rule = PoolLevel
	// A pod of the remote signer can give back some of its keys.
	remotePodsShrink rule = PoolLevel
	// Two pods of the remote signer in one namespace cannot have the same UID.
	remoteUIDsAreUnique rule = PoolLevel
	// A pod that has used the remote signer gets no keystores after its allocation has ended.
	remotePodsAreRemembered rule = PoolLevel
	// A cloud is removed from a cluster when its reference is pointed at another. Before, the drift
	// check removed it.
	cloudsLeaveFormerClusters rule = PoolLevel
	// The removal of a cloud from a cluster records the leader's remarks.
	removalsKeepRemarks rule = PoolLevel
)

// These rules came with [SafeguardLevel].
const (
	// Keystores are withheld during a pause, a pool's ban on keystores, or a wait (key_gate.go).
	keystoresPassTheGate rule = SafeguardLevel
	// A key that is paused individually is marked, and counts as due (see [dueKeys]) while it is
	// free.
	pausedKeysAreSetAside rule = SafeguardLevel
	// A pod that has left the remote signer can still be paused.
	formerPodsCanBePaused rule = SafeguardLevel
	// A key that ran outside the cluster has a quarantine, which begins when that use is confirmed
	// to have ended.
	useElsewhereIsWaitedOut rule = SafeguardLevel
	// Exits count towards a daily limit.
	exitsAreLimited rule = SafeguardLevel
	// The move of a key to another pool records a fencing token, so that a restore can keep the
	// later move.
	movesAreOrdered rule = SafeguardLevel
	// No move evades a ban on keystores, and an offered key has its pool's withdrawal credentials.
	poolsKeepTheirPromises rule = SafeguardLevel
	// A pool can add only a limited number of combinations of credentials and amount.
	termsOfPoolsAreLimited rule = SafeguardLevel
	// A pod cannot join a shared pool under a name that is taken.
	podNamesAreExclusive rule = SafeguardLevel
	// A pod of a shared pool records its group, and whether it is attesting or has failed.
	poolPodsHaveGroups rule = SafeguardLevel
	// When a held key is retired, keys are assigned again in the pod's pool, and not only in the
	// key's.
	retiringRefillsThePod rule = SafeguardLevel
	// A restore keeps the pools, keystore bans, moves and counted exits from after the backup, and
	// remembers which keys were used outside the cluster.
	restoresKeepSafeguards rule = SafeguardLevel
	// After a restore all keystores wait, but shared keys sign at once. [restoresEndInABarrier]
	// replaces this rule.
	restoresDelayKeystores rule = SafeguardLevel
)

// These rules came with [GateLevel].
const (
	// A restore carries over everything that blocks a key or an account (restore_blocks.go).
	restoresCarryBlocks rule = GateLevel
	// One common wait (the barrier) and one watermark follow a restore. Before, each key and
	// allocation had its own wait.
	restoresEndInABarrier rule = GateLevel
	// Each nonce that was used after the backup must be explained by a key.
	restoresCountNonces rule = GateLevel
	// Requests wait for the keys that have awaited an operator since a restore.
	restoredKeysAreDue rule = GateLevel
	// An unconfirmed restore replaces no transaction unless an operator allows it.
	rehearsalsPayNothing rule = GateLevel
	// An export waits for the last user of the key, like a keystore.
	exportsWait rule = GateLevel
	// A paid key that an operator has retired can be imported again. So can an exported key whose
	// deposit a restore forgot.
	paidKeysReturn rule = GateLevel
	// An imported key waits until its deposit is found, even if the cluster only reads the chain.
	allImportsNeedADeposit rule = GateLevel
)

// These rules came with [HoldLevel].
const (
	// A restore holds new payments if it may have brought back an order that the operator no longer
	// wants.
	restoresHoldPayments rule = HoldLevel
	// A restore pauses a key if the state would otherwise forget that a pod has its keystore.
	restoresRememberKeystores rule = HoldLevel
	// A deposit that was never signed gets the current credentials and amount of its pool. Before,
	// it kept the values from when it was planned.
	unsignedDepositsFollowTheirPool rule = HoldLevel
	// When the limit of tokens is reached, the tokens that expired first are deleted to make room
	// for a new one.
	expiredTokensAreEvicted rule = HoldLevel
	// The registration of a Kubernetes cluster records which namespaces must outlive their clouds.
	namespacesCanBeKept rule = HoldLevel
)

// These rules came with [RevocationLevel].
const (
	// A restore grants, redirects and deletes nothing that the discarded state had taken back.
	restoresKeepRevocations rule = RevocationLevel
	// A lost deposit is signed again only if its terms are still current. Otherwise its
	// key is retired.
	newNoncesPayPresentTerms rule = RevocationLevel
	// The service account of a new generation has its user in its name.
	accountsNameTheirUsers rule = RevocationLevel
)

// These rules came with [HistoryLevel].
const (
	// An audit record that changes a pod's keys lists them.
	recordsListKeys rule = HistoryLevel
	// A key remembers the pod that has its keystore, even while the key is retired, until that pod
	// is proven stopped.
	keysRememberKeystores rule = HistoryLevel
	// A key that is imported again goes to its former pool unless another is named.
	keysReturnToTheirPool rule = HistoryLevel
	// A key that returns to a pool counts there once.
	returnedKeysCountOnce rule = HistoryLevel
	// Deposit data must have the withdrawal credentials of the key's named pool, even if the key is
	// imported, or offered and retired.
	depositDataPaysThePool rule = HistoryLevel
	// A restore disputes no value that is known to be older than the backup's.
	valuesKeepTheirAge rule = HistoryLevel
	// No new payment goes to a disputed withdrawal address, and pods get no disputed builder.
	disputesMoveNoMoney rule = HistoryLevel
	// A further reason to stop deposits does not erase an earlier one.
	stopsKeepTheirReasons rule = HistoryLevel
	// The suspension of an email address also covers the sign-in subjects that have used that
	// address, and lifting a suspension revives no session.
	suspensionsFollowThePerson rule = HistoryLevel
)

// These rules came with [GenesisLevel].
const (
	// The source epoch that a watermark assumes is stored separately from the source epochs that
	// were signed or imported.
	sourcesAreAssumed rule = GenesisLevel
	// A key whose other signers stopped before genesis gets no watermark. Before, it could not sign
	// in epoch 0.
	watermarksBeginAtGenesis rule = GenesisLevel
	// A genesis validator that an operator retires does not wait for a pool.
	retiredGenesisKeysNeedNoPool rule = GenesisLevel
	// Every pause forgets a pod that is proven stopped, even if the pause has several pods or
	// reasons, or comes from a restore.
	pausesForgetStoppedPods rule = GenesisLevel
	// If a restore keeps the backup's pause of a target, it adds the reasons of the discarded
	// state's pause.
	mergedPausesKeepReasons rule = GenesisLevel
)

// These rules came with [SplitLevel].
const (
	// A signing history says whether its key has had a signer outside the cluster.
	outsideSignersAreNoted rule = SplitLevel
	// Setting a network that may have another genesis ends the confirmations of the chain. Before,
	// such a confirmation could lower a watermark on the new network.
	confirmationsEndWithTheNetwork rule = SplitLevel
)

// These rules came with [NetworkChangeLevel].
const (
	// Another genesis is refused while the history of a key with an outside signer counts the
	// former genesis's epochs. After any other doubtful change, keys get a new watermark.
	historiesBelongToTheirGenesis rule = NetworkChangeLevel
	// An access token can have the role auditor.
	auditorsHaveTokens rule = NetworkChangeLevel
	// Grave changes are counted. Their records have the former address, or the pool that a key has
	// left (audit_grave.go).
	graveChangesAreTold rule = NetworkChangeLevel
	// A command that pauses, resumes or exits several keys or pods lists them in one audit record
	// (audit_group.go).
	likeRecordsAreGrouped rule = NetworkChangeLevel
)

// These rules came with [DefaultsLevel].
const (
	// A replacement transaction can have a lower fee cap than the one before.
	feeCapsCanFall rule = DefaultsLevel
	// The daily limit of exits can count only those of callers other than admins.
	exitsOfAdminsCountApart rule = DefaultsLevel
	// The audit record of several exits has the indexes of their validators.
	exitRecordsNameValidators rule = DefaultsLevel
	// A restore notes the keys of the backup that stay erased, and every import that it undoes.
	// Before, it noted only the first imports.
	restoresNoteAllSecrets rule = DefaultsLevel
	// A pod's request replaces its pending one. Before, the larger of the two stayed.
	latestRequestCounts rule = DefaultsLevel
	// Requests wait for imported keys that await an operator. Before, new keys were paid for.
	importedKeysAreDue rule = DefaultsLevel
	// The keys that a pod has lost are subtracted from its requests (key_lost.go).
	lostKeysAreNotBought rule = DefaultsLevel
	// The pause of a key that runs elsewhere keeps the reason of an operator who has paused it too.
	findingsKeepOperatorsReasons rule = DefaultsLevel
	// An audit record about pods stores their pools (audit_scope.go).
	recordsStorePools rule = DefaultsLevel
	// A token can share its creator's allowance of audit records.
	tokensShareAllowances rule = DefaultsLevel
)

// These rules came with [ReturnLevel].
const (
	// The confirmation of a restore stores which of two fee recipients the operator has chosen.
	chosenRecipientsAreStored rule = ReturnLevel
	// No request reserves a key that another pod had last (key_former.go).
	podsGetTheirKeysBack rule = ReturnLevel
	// Losses count in every pool, free keys stand in for them, and they pass from pod to pod
	// (key_lost.go).
	lossesOnlyForbidPurchases rule = ReturnLevel
	// No deposit is signed while an adopted key may take its place (deposit_adopted.go).
	adoptedKeysHoldDeposits rule = ReturnLevel
	// No key of a seed is offered before its earlier deposit data is registered, unless the seed was
	// generated for this cluster.
	givenSeedsMayHaveOffers rule = ReturnLevel
	// Terminating a cloud does not end a dispute about its parts.
	disputesOutlastTerminations rule = ReturnLevel
	// The pause that stands in for an export keeps its fencing token.
	pausesDateExports rule = ReturnLevel
	// Keys are retired with the reasons of the Izar fork (pq_izar.go).
	izarRetiresKeys rule = ReturnLevel
	// An exit that the cluster has not ordered gets an audit record.
	unorderedExitsAreRecorded rule = ReturnLevel
)
