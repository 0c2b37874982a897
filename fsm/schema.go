package fsm

import (
	"encoding/binary"
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// These are the tables of the state. Rows are immutable protobuf messages, so a change inserts a
// modified copy.
const (
	tableMeta        = "meta"
	tableMembers     = "members"
	tableSecrets     = "secrets"
	tableKeys        = "keys"
	tableRequests    = "requests"
	tableAllocations = "allocations"
	tableDeposits    = "deposits"
	tableAccounts    = "accounts"
	tableStatus      = "status"
	tableAudit       = "audit"
	tableTokens      = "tokens"

	tableSigningHistory  = "signing_history"
	tableSigningRefusals = "signing_refusals"
	tableRemotePods      = "remote_pods"
)

// These are the indexes. An index other than indexID may be partial: it omits the rows that do not
// qualify.
const (
	indexID = memdb.IDIndex
	// indexFree has the free keys that are neither reserved nor paused, by pool, oldest first.
	indexFree = "free"
	// indexPaused has the free keys that are unreserved and paused, by pool, oldest first.
	indexPaused = "paused"
	// indexUnpaid has the deposits that were never signed, by pool, oldest first.
	indexUnpaid = "unpaid"
	// indexDepositing has the unreserved keys whose deposit is not final, by pool, oldest first.
	indexDepositing = "loose"
	// indexReservedDepositing has the other keys whose deposit is not final, in the same order.
	indexReservedDepositing = "reserved_depositing"
	// indexGenerated has the keys whose state is "generated", oldest first.
	indexGenerated = "spare"
	// indexWithoutPod has the keys that are in quarantine without an allocation, oldest first.
	indexWithoutPod = "alone"
	// indexRestored has the keys whose Restored flag is set, oldest first.
	indexRestored = "restored"
	// indexDataKeyVersion has the keys and objects that contain a ciphertext, by data key version.
	indexDataKeyVersion = "sealed"
	// indexUnfilled has the requests that are not blocked and have yet to reserve keys, by pool,
	// oldest first.
	indexUnfilled = "unfilled"
	// indexFreeAt has the quarantined allocations that have a proof of termination, ordered by when
	// the quarantine ends.
	indexFreeAt = "free_at"
	// indexLease has the allocations that have a lease and no proof of termination, ordered by when
	// the lease expires.
	indexLease = "lease"
	// indexState has the deposits that are not final, by state, oldest first.
	indexState = "state"
	// indexHash has the tokens by their SHA-256.
	indexHash = "hash"
	// indexUID has the allocations and requests that use the remote signer, by the pod's UID.
	indexUID = "uid"
	// indexOrder orders rows from oldest to newest. It exists in tableSigningRefusals,
	// tableRemotePods and tableCountedExits.
	indexOrder = "order"
	// indexDue has the quarantined allocations and keys that are expected to become free (see
	// [dueKeys]), ordered by pool.
	indexDue = "due"
)

func schema() *memdb.DBSchema {
	return &memdb.DBSchema{Tables: map[string]*memdb.TableSchema{
		tableMeta:    newTable(tableMeta, func(*fsmpb.Meta) []byte { return []byte{0} }),
		tableStatus:  newTable(tableStatus, func(*fsmpb.DepositStatus) []byte { return []byte{0} }),
		tableMembers: newTable(tableMembers, func(m *fsmpb.Member) []byte { return []byte(m.GetNodeId()) }),
		tableSecrets: newTable(tableSecrets, func(s *fsmpb.Secret) []byte { return []byte(s.GetName()) }),
		tableAudit:   newTable(tableAudit, func(*auditLog) []byte { return []byte{0} }),
		tableTokens:  tokenTable(),
		tableObjects: objectTable(),

		tableCertificates: certificateTable(),
		tableSuspensions: newTable(tableSuspensions, func(s *fsmpb.Suspension) []byte {
			return suspensionKey(s.GetEmail(), s.GetSubject())
		}),
		tablePersonMarks: newTable(tablePersonMarks, func(m *fsmpb.PersonMark) []byte {
			return suspensionKey(m.GetEmail(), m.GetSubject())
		}),

		tableSigningHistory: newTable(tableSigningHistory, (*fsmpb.SigningHistory).GetPubkey,
			partialIndex(indexAssumed, hasAssumedSource, assumedSourceKey)),
		tableSigningRefusals: newTable(tableSigningRefusals, signingRefusalKey,
			partialIndex(indexOrder, nil, func(r *fsmpb.SigningRefusal) []byte { return orderKey(r.GetSeq()) })),
		tableRemotePods: newTable(tableRemotePods, func(r *fsmpb.RemotePod) []byte { return uidKey(r.GetPod()) },
			partialIndex(indexOrder, nil, func(r *fsmpb.RemotePod) []byte { return orderKey(r.GetSeq()) })),

		tablePauses: newTable(tablePauses, func(p *fsmpb.Pause) []byte { return pauseKey(p.GetTarget()) },
			partialIndex(indexFormerHolder, listsPods, formerHolderKey)),

		tableStaging: newTable(tableStaging, func(s *fsmpb.Staged) []byte { return orderKey(uint64(s.GetSequence())) }),

		tableAccounts: newTable(tableAccounts, func(a *fsmpb.Account) []byte {
			return accountKey(a.GetChainId(), a.GetAddress())
		}),
		tablePools: poolTable(), tableTerms: termsTable(), tablePoolPods: poolPodTable(),
		tableOffers: newTable(tableOffers, func(o *fsmpb.Offer) []byte { return offerKey(o.GetPool(), o.GetId()) }),

		tableUndoneImports: newTable(tableUndoneImports, (*fsmpb.UndoneImport).GetPubkey),

		tableLastMoves:    newTable(tableLastMoves, (*fsmpb.LastMove).GetPubkey),
		tableCountedExits: countedExitTable(),

		tableSubmittedExits: newTable(tableSubmittedExits, (*fsmpb.SubmittedExit).GetPubkey),
		tableCredentials:    newTable(tableCredentials, (*fsmpb.ObservedCredentials).GetPubkey),
		tableErasures:       newTable(tableErasures, (*fsmpb.Erasure).GetPubkey),
		tableLostKeys:       lostKeysTable(),

		tableKeys: keyTable(),
		tableRequests: rowsWatched(newTable(
			tableRequests,
			func(r *fsmpb.Request) []byte { return podKey(r.GetPod().GetNamespace(), r.GetPod().GetName()) },
			partialIndex(indexUnfilled, isUnfilled, func(r *fsmpb.Request) []byte {
				return inPoolOrder(r.GetPool(), r.GetSeq())
			}),
			partialIndex(indexUID, (*fsmpb.Request).GetRemote, func(r *fsmpb.Request) []byte {
				return uidKey(r.GetPod())
			}),
		)),
		tableAllocations: rowsWatched(newTable(
			tableAllocations,
			func(a *fsmpb.Allocation) []byte { return podKey(a.GetPod().GetNamespace(), a.GetPod().GetName()) },
			partialIndex(indexFreeAt, isQuarantinedWithProof, func(a *fsmpb.Allocation) []byte {
				return append(orderKey(a.GetFreeAtMs()), orderKey(a.GetFence())...)
			}),
			partialIndex(indexUID, (*fsmpb.Allocation).GetRemote, func(a *fsmpb.Allocation) []byte {
				return append([]byte(a.GetPod().GetUid()+"\x00"), orderKey(a.GetFence())...)
			}),
			partialIndex(indexDue, isDue, poolFenceKey),
			partialIndex(indexOfPool, func(a *fsmpb.Allocation) bool { return a.GetPool() != 0 }, poolFenceKey),
			partialIndex(indexLease, isLeased, func(a *fsmpb.Allocation) []byte {
				return append(orderKey(a.GetLeaseUntilMs()), orderKey(a.GetFence())...)
			}),
		)),
		tableDeposits:     depositTable(),
		tableStakeChanges: stakeChangeTable(),
	}}
}

// depositTable returns the schema of the deposits. Final deposits are stored as [packedDeposit].
func depositTable() *memdb.TableSchema {
	t := newTable(
		tableDeposits,
		func(d *fsmpb.Deposit) []byte { return d.GetPubkey() },
		partialIndex(indexState, isOpenDeposit, func(d *fsmpb.Deposit) []byte {
			return append(stateKey(d.GetState()), orderKey(d.GetSeq())...)
		}),
		partialIndex(indexSigned, isSigned, signedKey),
		partialIndex(indexUnpaid, isUnpaid, func(d *fsmpb.Deposit) []byte {
			return inPoolOrder(d.GetPool(), d.GetSeq())
		}),
	)
	for name, packed := range map[string]func(*packedDeposit) []byte{
		indexID: (*packedDeposit).pubkey, indexSigned: (*packedDeposit).signedKey, indexState: nil, indexUnpaid: nil,
	} {
		if x, ok := t.Indexes[name].Indexer.(rowIndex[*fsmpb.Deposit]); ok {
			t.Indexes[name].Indexer = depositIndex{rowIndex: x, packed: packed}
		}
	}
	return t
}

func keyTable() *memdb.TableSchema {
	return newTable(
		tableKeys,
		func(k *fsmpb.Key) []byte { return k.GetPubkey() },
		partialIndex(indexFree, isUnreservedFree, poolOrdinalKey),
		partialIndex(indexPaused, isPausedAndFree, poolOrdinalKey),
		partialIndex(indexDepositing, isUnreservedDepositing, poolOrdinalKey),
		partialIndex(indexReservedDepositing, isReservedDepositing, poolOrdinalKey),
		partialIndex(indexDue, quarantineEnds, poolOrdinalKey),
		partialIndex(indexAwaitsOperator, awaitsOperator, poolFenceOrdinalKey),
		partialIndex(indexFreeAfterPod, isFreeAfterAPod, func(k *fsmpb.Key) []byte {
			return append(lostKeysID(podNamed(k.GetFormerHolder()), PoolID(k)), ordinalKey(k)...)
		}),
		partialIndex(indexAwaitedImports, isAwaitedImport, poolFenceOrdinalKey),
		partialIndex(indexSharedOrUnplaced, isSharedOrUnplaced, poolOrdinalKey),
		partialIndex(indexOffered, awaitsDeposit, func(k *fsmpb.Key) []byte {
			return inPoolOrder(PoolID(k), k.GetIndex())
		}),
		partialIndex(indexGenerated, isGenerated, ordinalKey),
		partialIndex(indexRestored, (*fsmpb.Key).GetRestored, ordinalKey),
		partialIndex(indexWithoutPod, IsQuarantinedWithoutPod, ordinalKey),
		partialIndex(indexDataKeyVersion, hasCiphertext, func(k *fsmpb.Key) []byte {
			return append(binary.BigEndian.AppendUint32(nil, DataKeyVersion(k.GetSealed())), k.GetPubkey()...)
		}),
		partialIndex(indexSlashed, isSlashedAndInUse, (*fsmpb.Key).GetPubkey),
		partialIndex(indexDepositCheck, lacksDeposit, depositCheckKey),
		partialIndex(indexKeyFreeAt, quarantineEnds, func(k *fsmpb.Key) []byte {
			return append(orderKey(freeAt(k)), ordinalKey(k)...)
		}),
	)
}

func isUnreservedFree(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && k.GetReservedBy() == "" && !k.GetPaused()
}

func isPausedAndFree(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && k.GetReservedBy() == "" && k.GetPaused()
}

func isUnreservedDepositing(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING && k.GetReservedBy() == ""
}

func isReservedDepositing(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_DEPOSITING && k.GetReservedBy() != ""
}

func isGenerated(k *fsmpb.Key) bool { return k.GetState() == fsmpb.KeyState_KEY_STATE_GENERATED }

func isSharedOrUnplaced(k *fsmpb.Key) bool {
	return IsUnplaced(k) || k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED
}

func isUnfilled(r *fsmpb.Request) bool {
	return !r.GetBlocked() && len(r.GetReserved()) < int(r.GetWant())
}

func isQuarantinedWithProof(a *fsmpb.Allocation) bool {
	return a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING && a.GetProof() != nil
}

func isLeased(a *fsmpb.Allocation) bool { return a.GetLeaseUntilMs() > 0 && a.GetProof() == nil }

func isOpenDeposit(d *fsmpb.Deposit) bool {
	return d.GetState() != fsmpb.DepositState_DEPOSIT_STATE_FINAL
}

// orderKey encodes a number so that the bytes sort in numerical order.
func orderKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func poolFenceKey(a *fsmpb.Allocation) []byte { return inPoolOrder(a.GetPool(), a.GetFence()) }

func ordinalKey(k *fsmpb.Key) []byte { return orderKey(uint64(k.GetOrdinal())) }

// stateKey returns the prefix that all deposits of one state have in indexState.
func stateKey(s fsmpb.DepositState) []byte {
	return []byte{byte(s)} //nolint:gosec // there are few states
}

// podKey identifies a pod by namespace and name, without its UID. The key is unambiguous because
// names contain no zero byte.
func podKey(namespace, name string) []byte { return []byte(namespace + "\x00" + name + "\x00") }

func accountKey(chainID uint64, address []byte) []byte { return append(orderKey(chainID), address...) }

// rowIndex makes index keys from a typed row.
type rowIndex[T any] struct {
	has func(T) bool
	key func(T) []byte
}

// FromObject implements memdb.Indexer.
func (x rowIndex[T]) FromObject(raw any) (bool, []byte, error) {
	row, ok := raw.(T)
	if !ok {
		return false, nil, fmt.Errorf("row of type %T in a table of %T", raw, row)
	}
	if x.has != nil && !x.has(row) {
		return false, nil, nil
	}
	return true, x.key(row), nil
}

func newTable[T any](name string, id func(T) []byte, more ...*memdb.IndexSchema) *memdb.TableSchema {
	indexes := map[string]*memdb.IndexSchema{
		indexID: {Name: indexID, Indexer: rowIndex[T]{key: id}},
	}
	for _, x := range more {
		indexes[x.Name] = x
	}
	return &memdb.TableSchema{Name: name, Indexes: indexes}
}

// rowsWatched allows watching single rows of the table.
func rowsWatched(t *memdb.TableSchema) *memdb.TableSchema {
	t.WatchRows = true
	return t
}

func partialIndex[T any](name string, has func(T) bool, key func(T) []byte) *memdb.IndexSchema {
	return &memdb.IndexSchema{
		Name: name, AllowMissing: true,
		Indexer: rowIndex[T]{has: has, key: key},
	}
}
