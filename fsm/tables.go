package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These are the tables of the state. Rows are immutable, so a change inserts a modified copy. The
// comment beside a rule for restores names the functions that carry it out.

var tableMeta = declare(tableSpec[*fsmpb.Meta]{
	name:  "meta",
	place: 1,
	id:    onlyRow[*fsmpb.Meta],
	restore: restoreRule{madeSafe, map[restorePolicy]string{
		fromBackup: "cluster_id cluster_time_ms next_request next_deposit " +
			"final_block network seal next_signing_refusal audit_kept audit_refusals " +
			"audit_refusals_at_ms audit_left_out last_unnamed_generation lifted_suspensions",
		fromDiscarded: "feature_level mark last_withdrawal",
		merged: "fence next_index next_key generation restore offers next_remote_pod " +
			"running_hash applied_index applied_term highest_justified former_justified grave_changes izar",
		madeSafe: "key_counts deposit_counts next_audit first_audit audit_anchor",
		dropped:  "session session_node seed_search staging",
	}},
})

var tableMembers = declare(tableSpec[*fsmpb.Member]{
	name:    "members",
	place:   2,
	id:      func(m *fsmpb.Member) []byte { return []byte(m.GetNodeId()) },
	restore: restoreRule{rows: fromDiscarded},
})

var tableSecrets = declare(tableSpec[*fsmpb.Secret]{
	name:    "secrets",
	place:   3,
	id:      func(s *fsmpb.Secret) []byte { return []byte(s.GetName()) },
	restore: restoreRule{rows: fromBackup},
})

var tableKeys = declare(tableSpec[*fsmpb.Key]{
	name:  "keys",
	place: 4,
	id:    (*fsmpb.Key).GetPubkey,
	indexes: []index[*fsmpb.Key]{
		{indexFree, isUnreservedFree, poolOrdinalKey},
		{indexPaused, isPausedAndFree, poolOrdinalKey},
		{indexDepositing, isUnreservedDepositing, poolOrdinalKey},
		{indexReservedDepositing, isReservedDepositing, poolOrdinalKey},
		{indexDue, quarantineEnds, poolOrdinalKey},
		{indexAwaitsOperator, awaitsOperator, poolFenceOrdinalKey},
		{indexFormer, isFormerKey, formerKeyID},
		{indexUnused, isUnusedKey, poolOrdinalKey},
		{indexAwaitedImports, isAwaitedImport, poolFenceOrdinalKey},
		{indexHoldsDeposits, holdsDeposits, holdsDepositsKey},
		{indexSharedOrUnplaced, isSharedOrUnplaced, poolOrdinalKey},
		{indexOffered, awaitsDeposit, func(k *fsmpb.Key) []byte { return inPoolOrder(PoolID(k), k.GetIndex()) }},
		{indexGenerated, isGenerated, ordinalKey},
		{indexRestored, (*fsmpb.Key).GetRestored, ordinalKey},
		{indexWithoutPod, IsQuarantinedWithoutPod, ordinalKey},
		{indexDataKeyVersion, hasCiphertext, func(k *fsmpb.Key) []byte {
			return append(binary.BigEndian.AppendUint32(nil, DataKeyVersion(k.GetSealed())), k.GetPubkey()...)
		}},
		{indexSlashed, isSlashedAndInUse, (*fsmpb.Key).GetPubkey},
		{indexDepositCheck, lacksDeposit, depositCheckKey},
		{
			indexKeyFreeAt,
			quarantineEnds,
			func(k *fsmpb.Key) []byte { return append(orderKey(freeAt(k)), ordinalKey(k)...) },
		},
	},
	restore: restoreRule{madeSafe, map[restorePolicy]string{
		// rewindKey, carryBlocks, carryErasures, keepOffered, keepMoves
		fromBackup: "pubkey ordinal index imported " +
			"returned proven_second validator_status validator_index effective_balance_gwei",
		merged: "state retired_reason retired_detail paused origin adopted sealed",
		madeSafe: "restored holder former_holder lowers_losses fence proof proof_fence proven_wall_ms " +
			"free_at_ms deposit_check newly_adopted",
		dropped: "reserved_by",
	}},
})

var tableRequests = declare(tableSpec[*fsmpb.Request]{
	name:  "requests",
	place: 5,
	id: func(r *fsmpb.Request) []byte {
		return podKey(r.GetPod().GetNamespace(), r.GetPod().GetName())
	},
	indexes: []index[*fsmpb.Request]{
		{indexUnfilled, isUnfilled, func(r *fsmpb.Request) []byte { return inPoolOrder(r.GetPool(), r.GetSeq()) }},
		{indexUID, (*fsmpb.Request).GetRemote, func(r *fsmpb.Request) []byte { return uidKey(r.GetPod()) }},
	},
	watchRows: true,
	restore:   restoreRule{rows: dropped},
})

var tableAllocations = declare(tableSpec[*fsmpb.Allocation]{
	name:  "allocations",
	place: 6,
	id: func(a *fsmpb.Allocation) []byte {
		return podKey(a.GetPod().GetNamespace(), a.GetPod().GetName())
	},
	indexes: []index[*fsmpb.Allocation]{
		{indexFreeAt, isQuarantinedWithProof, func(a *fsmpb.Allocation) []byte {
			return append(orderKey(a.GetFreeAtMs()), orderKey(a.GetFence())...)
		}},
		{indexUID, (*fsmpb.Allocation).GetRemote, func(a *fsmpb.Allocation) []byte {
			return append([]byte(a.GetPod().GetUid()+"\x00"), orderKey(a.GetFence())...)
		}},
		{indexDue, isDue, poolFenceKey},
		{indexOfPool, func(a *fsmpb.Allocation) bool { return a.GetPool() != 0 }, poolFenceKey},
		{indexLease, isLeased, func(a *fsmpb.Allocation) []byte {
			return append(orderKey(a.GetLeaseUntilMs()), orderKey(a.GetFence())...)
		}},
	},
	watchRows: true,
	restore:   restoreRule{rows: madeSafe}, // rewindAllocation
})

// tableDeposits stores final deposits as [packedDeposit].
var tableDeposits = withPackedDeposits(declare(tableSpec[*fsmpb.Deposit]{
	name:  "deposits",
	place: 7,
	id:    (*fsmpb.Deposit).GetPubkey,
	indexes: []index[*fsmpb.Deposit]{
		{indexState, isOpenDeposit, func(d *fsmpb.Deposit) []byte {
			return append(stateKey(d.GetState()), orderKey(d.GetSeq())...)
		}},
		{indexSigned, isSigned, signedKey},
		{indexUnpaid, isUnpaid, func(d *fsmpb.Deposit) []byte { return inPoolOrder(d.GetPool(), d.GetSeq()) }},
	},
	restore: restoreRule{rows: madeSafe}, // Those that were never signed are dropped.
}))

var tableAccounts = declare(tableSpec[*fsmpb.Account]{
	name:  "accounts",
	place: 8,
	id:    func(a *fsmpb.Account) []byte { return accountKey(a.GetChainId(), a.GetAddress()) },
	restore: restoreRule{merged, map[restorePolicy]string{ // keepAccounts
		fromBackup: "chain_id genesis_hash address first_nonce next_nonce resumed_nonce given_up unknown_forks",
		merged:     "stop",
		madeSafe:   "unsettled",
	}},
})

var tableStatus = declare(tableSpec[*fsmpb.DepositStatus]{
	name:    "status",
	place:   9,
	id:      onlyRow[*fsmpb.DepositStatus],
	restore: restoreRule{rows: fromBackup},
})

var tableTokens = declare(tableSpec[*fsmpb.Token]{
	name:  "tokens",
	place: 10,
	id:    func(t *fsmpb.Token) []byte { return []byte(t.GetId()) },
	indexes: []index[*fsmpb.Token]{
		{indexHash, nil, (*fsmpb.Token).GetSha256},
	},
	restore: restoreRule{rows: merged}, // Tokens are suspended; markRevokedTokens
})

// tableObjects has what operators configure for logical clouds.
var tableObjects = declare(tableSpec[*fsmpb.Object]{
	name:  "objects",
	place: 11,
	id:    objectKey,
	indexes: []index[*fsmpb.Object]{
		{indexClusterReferences, isClusterReference, referenceByClusterKey},
		{
			indexDataKeyVersion,
			func(o *fsmpb.Object) bool { return len(ciphertextOf(o)) > 0 },
			objectByDataKeyVersionKey,
		},
	},
	restore: restoreRule{rows: merged}, // narrowClouds, rewindClouds, suspendIdentities
})

// tableCertificates tracks the leader's progress in each Kubernetes cluster.
var tableCertificates = declare(tableSpec[*fsmpb.Certificate]{
	name:  "certificates",
	place: 12,
	id:    certificateKey,
	indexes: []index[*fsmpb.Certificate]{
		{indexCertificatesByCluster, nil, certificateByClusterKey},
		{indexOpenCertificates, isOpenCertificate, certificateByClusterKey},
		{indexRenewalTime, isRenewable, func(c *fsmpb.Certificate) []byte {
			return append(wallTimeKey(c.GetRenewWallMs()), certificateKey(c)...)
		}},
	},
	restore: restoreRule{rows: madeSafe},
})

// tableStaging has the uploaded parts of a backup, by sequence.
var tableStaging = declare(tableSpec[*fsmpb.Staged]{
	name:    "staging",
	place:   13,
	id:      func(s *fsmpb.Staged) []byte { return orderKey(uint64(s.GetSequence())) },
	restore: restoreRule{rows: dropped},
})

var tableSigningHistory = declare(tableSpec[*fsmpb.SigningHistory]{
	name:  "signing_history",
	place: 14,
	id:    (*fsmpb.SigningHistory).GetPubkey,
	indexes: []index[*fsmpb.SigningHistory]{
		{indexAssumed, hasAssumedSource, assumedSourceKey},
	},
	restore: restoreRule{rows: merged}, // rewindHistories
})

var tableSigningRefusals = declare(tableSpec[*fsmpb.SigningRefusal]{
	name:  "signing_refusals",
	place: 15,
	id:    signingRefusalKey,
	indexes: []index[*fsmpb.SigningRefusal]{
		{indexOrder, nil, func(r *fsmpb.SigningRefusal) []byte { return orderKey(r.GetSeq()) }},
	},
	restore: restoreRule{rows: fromBackup},
})

var tablePauses = declare(tableSpec[*fsmpb.Pause]{
	name:  "pauses",
	place: 16,
	id:    func(p *fsmpb.Pause) []byte { return pauseKey(p.GetTarget()) },
	indexes: []index[*fsmpb.Pause]{
		{indexFormerHolder, listsPods, formerHolderKey},
	},
	restore: restoreRule{rows: merged}, // keepPauses, carryBlocks, carryKeystores
})

var tableRemotePods = declare(tableSpec[*fsmpb.RemotePod]{
	name:  "remote_pods",
	place: 17,
	id:    func(r *fsmpb.RemotePod) []byte { return uidKey(r.GetPod()) },
	indexes: []index[*fsmpb.RemotePod]{
		{indexOrder, nil, func(r *fsmpb.RemotePod) []byte { return orderKey(r.GetSeq()) }},
	},
	restore: restoreRule{rows: merged}, // keepRemotePods
})

var tablePools = declare(tableSpec[*fsmpb.Pool]{
	name:  "pools",
	place: 18,
	id:    poolIDKey,
	indexes: []index[*fsmpb.Pool]{
		{indexName, nil, func(p *fsmpb.Pool) []byte { return []byte(p.GetName() + "\x00") }},
		{indexShortOfKeys, isShortOfKeys, poolIDKey},
	},
	restore: restoreRule{merged, map[restorePolicy]string{ // keepPools, keepKeystoreBans, narrowPools
		fromBackup: "id name added_terms",
		merged:     "settings terms counted deleted keystores_allowed_by keystores_allowed_wall_ms disputed",
	}},
})

var tableTerms = declare(tableSpec[*fsmpb.DepositTerms]{
	name:  "deposit_terms",
	place: 19,
	id:    func(t *fsmpb.DepositTerms) []byte { return poolKey(t.GetId()) },
	indexes: []index[*fsmpb.DepositTerms]{
		{indexName, nil, termsKey},
	},
	restore: restoreRule{rows: merged}, // keepPools
})

var tableOffers = declare(tableSpec[*fsmpb.Offer]{
	name:    "offers",
	place:   20,
	id:      func(o *fsmpb.Offer) []byte { return offerKey(o.GetPool(), o.GetId()) },
	restore: restoreRule{rows: fromBackup},
})

var tablePoolPods = declare(tableSpec[*fsmpb.PoolPod]{
	name:  "pool_pods",
	place: 21,
	id:    func(m *fsmpb.PoolPod) []byte { return poolPodKey(m.GetPod()) },
	indexes: []index[*fsmpb.PoolPod]{
		{indexName, nil, func(m *fsmpb.PoolPod) []byte {
			return []byte(m.GetPod().FullName() + "\x00" + m.GetPod().GetUid() + "\x00")
		}},
		{indexOfPool, nil, func(m *fsmpb.PoolPod) []byte {
			return append(poolKey(m.GetPool()), poolPodKey(m.GetPod())...)
		}},
	},
	restore: restoreRule{rows: dropped},
})

var tableStakeChanges = declare(tableSpec[*fsmpb.StakeChange]{
	name:  "stake_changes",
	place: 22,
	id:    func(s *fsmpb.StakeChange) []byte { return []byte(s.GetId()) },
	indexes: []index[*fsmpb.StakeChange]{
		{indexChangesOfKey, nil, func(s *fsmpb.StakeChange) []byte {
			return slices.Concat(s.GetOperation().GetPubkey(), []byte(s.GetId()))
		}},
		{
			indexOpenChanges,
			func(s *fsmpb.StakeChange) bool { return isOpenChange(s) && !isPlannedPQ(s) },
			changeByAgeKey,
		},
		{indexPlannedPQ, isPlannedPQ, func(s *fsmpb.StakeChange) []byte { return []byte(s.GetId()) }},
		{indexAwaitsVerdict, awaitsVerdict, changeByAgeKey},
		{indexTopUps, isSignedTopUp, changeByAgeKey},
	},
	restore: restoreRule{rows: merged}, // rewindStakeChanges
})

var tableLastMoves = declare(tableSpec[*fsmpb.LastMove]{
	name:    "last_moves",
	place:   23,
	id:      (*fsmpb.LastMove).GetPubkey,
	restore: restoreRule{rows: merged}, // keepMoves
})

var tableCountedExits = declare(tableSpec[*fsmpb.CountedExit]{
	name:  "counted_exits",
	place: 24,
	id:    (*fsmpb.CountedExit).GetPubkey,
	indexes: []index[*fsmpb.CountedExit]{
		{indexOrder, nil, exitByEndKey},
		{indexOfPool, nil, exitByPoolKey},
		{indexByNonAdmins, (*fsmpb.CountedExit).GetByNonAdmin, exitByPoolKey},
	},
	restore: restoreRule{rows: merged}, // keepCountedExits
})

var tableSubmittedExits = declare(tableSpec[*fsmpb.SubmittedExit]{
	name:    "submitted_exits",
	place:   25,
	id:      (*fsmpb.SubmittedExit).GetPubkey,
	restore: restoreRule{rows: merged}, // keepSubmittedExits
})

// tableCredentials has a row only for a validator whose withdrawal credentials cannot be derived
// from the key's deposit, so most keys need no further memory.
var tableCredentials = declare(tableSpec[*fsmpb.ObservedCredentials]{
	name:    "observed_credentials",
	place:   26,
	id:      (*fsmpb.ObservedCredentials).GetPubkey,
	restore: restoreRule{rows: fromBackup},
})

// tableUndoneImports has a row for each key that [restoreTxn.noteDiscardedImports] has noted. One
// record of a snapshot could not hold all of them.
var tableUndoneImports = declare(tableSpec[*fsmpb.UndoneImport]{
	name:    "undone_imports",
	place:   27,
	id:      (*fsmpb.UndoneImport).GetPubkey,
	restore: restoreRule{rows: merged}, // noteDiscardedImports
})

var tableSuspensions = declare(tableSpec[*fsmpb.Suspension]{
	name:    "suspensions",
	place:   28,
	id:      func(s *fsmpb.Suspension) []byte { return suspensionKey(s.GetEmail(), s.GetSubject()) },
	restore: restoreRule{rows: merged}, // keepSuspensions
})

var tablePersonMarks = declare(tableSpec[*fsmpb.PersonMark]{
	name:    "person_marks",
	place:   29,
	id:      func(m *fsmpb.PersonMark) []byte { return suspensionKey(m.GetEmail(), m.GetSubject()) },
	restore: restoreRule{rows: merged}, // keepSuspensions
})

var tableErasures = declare(tableSpec[*fsmpb.Erasure]{
	name:    "erasures",
	place:   30,
	id:      (*fsmpb.Erasure).GetPubkey,
	restore: restoreRule{rows: merged}, // carryErasures
})

var tableLostKeys = declare(tableSpec[*fsmpb.LostKeys]{
	name:    "lost_keys",
	place:   31,
	id:      func(l *fsmpb.LostKeys) []byte { return podInPoolID(l.GetPod(), l.GetPool()) },
	restore: restoreRule{rows: merged}, // keepLostKeys
})

var tableReturnWindows = declare(tableSpec[*fsmpb.ReturnWindow]{
	name:  "return_windows",
	place: 32,
	id:    func(r *fsmpb.ReturnWindow) []byte { return podInPoolID(r.GetPod(), r.GetPool()) },
	indexes: []index[*fsmpb.ReturnWindow]{
		{indexOrder, nil, func(r *fsmpb.ReturnWindow) []byte {
			return append(orderKey(r.GetUntilMs()), podInPoolID(r.GetPod(), r.GetPool())...)
		}},
	},
	restore: restoreRule{rows: dropped},
})

var tablePQKeys = declare(tableSpec[*fsmpb.PQKey]{
	name:  "pq_keys",
	place: 33,
	id:    (*fsmpb.PQKey).GetParameter,
	indexes: []index[*fsmpb.PQKey]{
		{indexOfValidator, nil, pqKeyOfValidatorID},
		{indexAccount, isDerivedPQKey, func(k *fsmpb.PQKey) []byte {
			return append(accountID(k.GetChainId(), k.GetAccount()), k.GetParameter()...)
		}},
		{indexDataKeyVersion, hasSealedSeed, func(k *fsmpb.PQKey) []byte {
			return append(binary.BigEndian.AppendUint32(nil, DataKeyVersion(k.GetSealed())), k.GetParameter()...)
		}},
	},
	restore: restoreRule{rows: merged}, // keepPQKeys
})

var tablePQValidators = declare(tableSpec[*fsmpb.PQValidator]{
	name:  "pq_validators",
	place: 34,
	id:    (*fsmpb.PQValidator).GetPubkey,
	indexes: []index[*fsmpb.PQValidator]{
		{indexPQTarget, hasPQTarget, func(row *fsmpb.PQValidator) []byte {
			return append(bytes.Clone(pqTargetOf(row)), row.GetPubkey()...)
		}},
	},
	restore: restoreRule{rows: merged}, // keepPQRequests
})

var tablePQChain = declare(tableSpec[*fsmpb.PQChain]{
	name:    "pq_chain",
	place:   35,
	id:      onlyRow[*fsmpb.PQChain],
	restore: restoreRule{rows: dropped},
})

var tableEmptyPods = declare(tableSpec[*fsmpb.EmptyPod]{
	name:    "empty_pods",
	place:   36,
	id:      func(e *fsmpb.EmptyPod) []byte { return podKey(e.GetPod().GetNamespace(), e.GetPod().GetName()) },
	restore: restoreRule{rows: fromDiscarded}, // keepIzar
})

// tableAudit has the whole log in one row. A snapshot ends with one record for each of its
// records.
var tableAudit = declare(tableSpec[*auditLog]{
	name:    "audit",
	place:   1000,
	id:      onlyRow[*auditLog],
	message: &fsmpb.Audit{},
	restore: restoreRule{rows: madeSafe}, // recordRestore
})
