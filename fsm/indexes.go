package fsm

import (
	"encoding/binary"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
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
	// tableRemotePods, tableCountedExits and tableReturnWindows.
	indexOrder = "order"
	// indexDue has the quarantined allocations and keys that are expected to become free (see
	// [dueKeys]), ordered by pool.
	indexDue = "due"
)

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

func podInPoolID(p *fsmpb.Pod, pool uint32) []byte {
	return append(poolKey(pool), podKey(p.GetNamespace(), p.GetName())...)
}

func accountKey(chainID uint64, address []byte) []byte { return append(orderKey(chainID), address...) }

// onlyRow is the ID of the row of a table that has just one.
func onlyRow[T any](T) []byte { return []byte{0} }

func poolIDKey(p *fsmpb.Pool) []byte { return poolKey(p.GetId()) }

func isShortOfKeys(p *fsmpb.Pool) bool {
	return p.GetCounted() < uint64(p.GetSettings().GetSharedKeys())
}

func changeByAgeKey(s *fsmpb.StakeChange) []byte {
	return append(orderKey(s.GetPlannedAtMs()), s.GetId()...)
}

func isSignedTopUp(s *fsmpb.StakeChange) bool {
	return s.GetOperation().GetKind() == fsmpb.StakeOperation_KIND_TOP_UP && len(s.GetAttempts()) > 0
}

func exitByEndKey(e *fsmpb.CountedExit) []byte {
	return append(orderKey(e.GetUntilMs()), e.GetPubkey()...)
}

func exitByPoolKey(e *fsmpb.CountedExit) []byte {
	return append(poolKey(e.GetPool()), exitByEndKey(e)...)
}
