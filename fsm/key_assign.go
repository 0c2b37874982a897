package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// This file decides which request gets which key, and when a deposit is planned. key_supply.go
// decides when this assignment runs.
//
// # States of a key
//
//	generated   The key is derived from the seed. It has no deposit, and any pool can take it.
//	depositing  The cluster has planned or signed a deposit for the key, and the deposit is not
//	            final.
//	offered     The key's deposit data has left the cluster, so that another party can pay for it.
//	free        The key has a deposit, and can be assigned.
//	held        One pod, the holder, has the key in its allocation.
//	shared      The key has no holder. All pods of its pool may sign with it through the remote
//	            signer.
//	resting     The key is in quarantine, because its last holder or a party outside the cluster
//	            may still sign.
//	retired     The key is out of use.
//
// # Transitions
//
//	from           to          cause (function)
//	(new)          generated   The leader derives the key (generateKeys).
//	(new)          offered     An admin asks for deposit data (addOffered).
//	(new)          resting     The key is imported or adopted (importKeys, adopt).
//	generated      depositing  A request or a pool needs another key (planDeposit).
//	depositing     generated   The deposit is dropped before it is signed (unreserve).
//	depositing     free        The deposit is final (observeDeposits).
//	generated,     resting     The seed search finds an existing deposit (adopt).
//	depositing
//	offered        free,       The other party's deposit is final (acceptDeposit).
//	               resting
//	free           held        All keys of a request are free (grantKey).
//	held           resting     The pod is released, ends or loses its lease (quarantine).
//	resting        held        The same UID asks for its keys again (resumeHolding).
//	held, resting  free        There is a proof, and its wait has ended
//	                           (endQuarantine, endQuarantinesWithoutPod).
//	held           free        A pod of the remote signer loses the key (takeKeysFromPod).
//	free           shared      The key's pool is shared (updateSharedKeys).
//	shared         free        Sharing ends, or the key is moved (updateSharedKeys, move).
//	free, shared   resting     The key ran outside the cluster (quarantineAfterOtherSigner).
//	any            retired     key_retire.go lists the reasons (retire).
//	retired        resting     The key is imported again, or paid for late
//	                           (reimportRetiredKey, acceptDeposit).
//
// A restore has further transitions, which [restoreTxn.rewindKey] makes. Until the restore is
// confirmed, every key that would become free enters quarantine instead.
//
// # Requests
//
// A pod name has at most one request, its latest. The request reserves keys one by one, and is
// granted as a whole once all of them are free. The request is blocked while an earlier pod with
// the same name has an allocation. A blocked request reserves only keys of that allocation. Within
// each pool, the oldest unblocked request is served first, from these sources in this order:
//
//  1. the free keys that the pod had last, whatever the age of its request;
//  2. free keys that no pod has had;
//  3. keys whose deposit is under way and that no request reserves;
//  4. generated keys, for which a deposit is then planned;
//  5. free keys that are paused, but only for a request that uses the remote signer.
//
// A key that another pod had last is never reserved. A request gets it only in the step that grants
// the request (key_former.go).
//
// A key is called due if it is expected to become available without a payment. That covers
// quarantined keys that have a proof of termination or a lease, free keys that are paused, and keys
// that have awaited an operator since their import or a restore. Requests wait for due keys and
// for other pods' former keys, and deposits are planned only for the rest (see [coveringKeys]). If
// the previous holder takes its keys back, deposits are planned after all.
//
// A deposit that was never signed is dropped as soon as a paid or due key can take its place. A
// signed deposit is never dropped for that reason, because its transaction may already have been
// sent.
//
// # Invariants
//
// These hold after every command. [View.Check] verifies them.
//
//   - A key is in at most one allocation. That allocation belongs to the key's holder, and has the
//     same state as the key.
//   - A free key has the fencing token that it had at its last proof. So a key gets a new holder
//     only after a proof that the previous holder can no longer sign. For a pod of the remote
//     signer, the log entry that takes the key away is that proof.
//   - A key that is free, held, shared or in quarantine has a final deposit, or was imported or
//     adopted.
//   - A key is reserved by at most one request. A retired key is in no request and no allocation.
//   - A request is blocked exactly while another UID of its pod name has an allocation.
//   - A request that is not blocked and whose keys are all free has been granted.
//   - No request reserves a key that another pod had last, or waits while free keys complete it.
//   - No request lacks a key while one is available, except that requests wait for covering keys
//     instead of new deposits.
//   - No request has an unsigned deposit while a free key, an unclaimed covering key or an
//     unreserved signed deposit could replace it.

// assignKeys gives unreserved keys to requests, and plans or drops deposits, until the invariants
// at the top of this file hold. It handles the default pool and its spare keys first, and then each
// named pool that has changed.
//
// Pools affect each other only through generated keys, which any pool can take. Dropping a deposit
// returns its key to the "generated" state. Another pool may need that key, so the loop then runs
// again.
func (w keyTxn) assignKeys() {
	for repeat := true; repeat; repeat = w.supply.generated {
		w.fillRequests(0)
		w.planSpareKeys()
		w.markPoolsForGeneratedKeys()
		for _, pool := range w.poolsToVisit() {
			w.dropExcessDeposits(pool)
			w.fillRequests(pool)
			w.pools().updateSharedKeys(pool)
			w.pools().planShared(pool)
			// Fill the requests a second time. If the pool is no longer shared, updateSharedKeys
			// has just freed its keys, and waiting requests can now take them.
			w.fillRequests(pool)
		}
		w.supply.pools = nil
	}
}

// replanAllDeposits is for a change of what any pool may pay for.
func (w keyTxn) replanAllDeposits() {
	w.dropExcessDeposits(0)
	for p := range rowsFrom(w.txn, tablePools, nil) {
		w.markPoolChanged(p.GetId())
	}
	w.assignKeys()
}

// dropExcessDeposits drops planned deposits, newest first, until the pool is within its limit.
func (w keyTxn) dropExcessDeposits(pool uint32) {
	if remainingDeposits(w.txn, pool) >= 0 {
		return
	}
	unpaid := collectRows(rows(w.txn, tableDeposits, indexUnpaid, poolKey(pool)...))
	for _, d := range slices.Backward(unpaid) {
		if remainingDeposits(w.txn, pool) < 0 {
			w.dropPlannedDeposit(d)
		}
	}
}

func firstUnfilled(txn *memdb.Txn, pool uint32) *fsmpb.Request {
	return firstWithPrefix(txn, tableRequests, indexUnfilled, poolKey(pool))
}

func (w keyTxn) firstKey(index string, pool uint32) *fsmpb.Key {
	return firstWithPrefix(w.txn, tableKeys, index, poolKey(pool))
}

func (w keyTxn) fillRequests(pool uint32) {
	w.serveFormerKeys(pool)
	if firstUnfilled(w.txn, pool) != nil {
		w.reserveForAll(pool)
	}
	w.replacePlannedDeposits(pool)
	w.reservePausedKeys(pool)
}

// reservePausedKeys uses paused keys to fill the incomplete requests of pods that use the remote
// signer. A request is granted only as a whole, so waiting for one paused key would make all of the
// pod's keys miss their duties. The pause still holds: the signer refuses to sign with the paused
// key, and the pod signs with its other keys.
func (w keyTxn) reservePausedKeys(pool uint32) {
	nextPaused := func(pool uint32) *fsmpb.Key {
		if !w.follows(podsGetTheirKeysBack) {
			return w.firstKey(indexPaused, pool)
		}
		for k := range w.view().pausedUnusedKeys(pool) {
			return k
		}
		return nil
	}
	if nextPaused(pool) == nil {
		return
	}
	for _, r := range collectRows(rows(w.txn, tableRequests, indexUnfilled, poolKey(pool)...)) {
		if r.GetRemote() && !w.reserveKeys(copyRequest(r), nextPaused) {
			return
		}
	}
}

// replacePlannedDeposits avoids needless payments. It drops a request's unsigned deposit whenever
// the request can instead use a key that is already paid for or is expected to become free. Each
// swap drops one deposit and plans none, so the loop ends.
func (w keyTxn) replacePlannedDeposits(pool uint32) {
	for d := w.deposits().firstUnpaidDeposit(pool); d != nil; d = w.deposits().firstUnpaidDeposit(pool) {
		k := w.firstPaidKey(pool)
		if k == nil {
			w.dropCoveredDeposits(pool)
			return
		}
		w.swapPlannedDeposit(d, k)
	}
}

// reserveForAll reserves keys for the pool's requests that still lack some, oldest request first.
// It plans deposits only if the [coveringKeys] will not be enough.
func (w keyTxn) reserveForAll(pool uint32) {
	reserveFrom := func(next func(pool uint32) *fsmpb.Key) {
		for {
			r := firstUnfilled(w.txn, pool)
			if r == nil || !w.reserveKeys(copyRequest(r), next) {
				return
			}
		}
	}
	if coveringKeys(w.txn, w.meta, pool, 1) == 0 {
		reserveFrom(w.firstAvailable)
		return
	}
	covered := coveringKeys(w.txn, w.meta, pool, unreservedDemand(w.txn, pool))
	reserveFrom(w.firstPaidKey)
	left := unreservedDemand(w.txn, pool) - covered
	reserveFrom(func(uint32) *fsmpb.Key {
		left--
		if left < 0 {
			return nil
		}
		return w.firstAvailable(pool)
	})
}

// firstPaidKey returns an unreserved key that needs no further payment, or nil if there is none. It
// prefers a free key to one with a signed deposit. A key whose deposit was lost does not qualify,
// because it would have to be paid for again.
func (w keyTxn) firstPaidKey(pool uint32) *fsmpb.Key {
	if k := w.firstReservableKey(pool); k != nil {
		return k
	}
	for k := range rows(w.txn, tableKeys, indexDepositing, poolKey(pool)...) {
		if !isPlanned(w.deposit(k.GetPubkey())) {
			return k
		}
	}
	return nil
}

// firstReservableKey returns the oldest free key that any request may reserve, or nil.
func (w keyTxn) firstReservableKey(pool uint32) *fsmpb.Key {
	if w.follows(podsGetTheirKeysBack) {
		return w.firstKey(indexUnused, pool)
	}
	return w.firstKey(indexFree, pool)
}

// reserveKeys calls next repeatedly and reserves each key that it returns, until the request has
// enough keys or next returns nil. It reports whether the request has enough keys.
func (w keyTxn) reserveKeys(r *fsmpb.Request, next func(pool uint32) *fsmpb.Key) bool {
	for len(r.GetReserved()) < int(r.GetWant()) {
		k := next(r.GetPool())
		if k == nil {
			break
		}
		if !w.follows(podsGetTheirKeysBack) {
			k = w.preferFormerKey(r, k)
		}
		k = copyKey(k)
		k.ReservedBy = r.GetPod().FullName()
		switch k.GetState() {
		case fsmpb.KeyState_KEY_STATE_FREE:
			r.Ready++
		case fsmpb.KeyState_KEY_STATE_GENERATED:
			w.deposits().planDeposit(k, r.GetPool())
		default:
			// The key already has a deposit, which is not final yet.
		}
		w.putKey(k)
		r.Reserved = append(r.Reserved, k.GetPubkey())
	}
	mustInsert(w.txn, tableRequests, r)
	full := len(r.GetReserved()) == int(r.GetWant())
	w.grantIfReady(r)
	return full
}

// firstAvailable returns the best unreserved key for a request, or nil if there is none. It prefers
// a free key, then a depositing key, and takes a generated key only if the pool may plan another
// deposit.
func (w keyTxn) firstAvailable(pool uint32) *fsmpb.Key {
	k := cmp.Or(w.firstReservableKey(pool), w.firstKey(indexDepositing, pool))
	if k != nil || remainingDeposits(w.txn, pool) <= 0 {
		return k
	}
	return lowestRow(w.txn, tableKeys, indexGenerated)
}

// swapPlannedDeposit drops the unsigned deposit d. The request that was waiting for d reserves an
// already paid key instead.
func (w keyTxn) swapPlannedDeposit(d *fsmpb.Deposit, paid *fsmpb.Key) {
	unpaid := copyKey(w.key(d.GetPubkey()))
	r := copyRequest(w.requestOf(unpaid))
	at := slices.IndexFunc(r.GetReserved(), func(b []byte) bool { return bytes.Equal(b, unpaid.GetPubkey()) })
	r.Reserved[at] = paid.GetPubkey()
	if paid.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
		r.Ready++
	}
	paid = copyKey(paid)
	paid.ReservedBy = unpaid.GetReservedBy()
	w.putKey(paid)
	w.unreserve(unpaid)
	mustInsert(w.txn, tableRequests, r)
	w.grantIfReady(r)
}

// unreserve ends the reservation of a key. If the key's deposit was never signed, the deposit is
// dropped and the key returns to the "generated" state. Any other key keeps its state and becomes
// available to other requests.
func (w keyTxn) unreserve(k *fsmpb.Key) {
	k.ReservedBy = ""
	if d := w.deposit(k.GetPubkey()); d != nil && isUnpaid(d) {
		w.deleteDeposit(d)
		k.State = fsmpb.KeyState_KEY_STATE_GENERATED
		k.Origin = 0
	}
	w.putKey(k)
}

// trimReservations releases the surplus reservations of a request that has reserved more keys than
// it wants.
func (w keyTxn) trimReservations(r *fsmpb.Request) {
	if count32(r.GetReserved()) <= r.GetWant() {
		return
	}
	r = copyRequest(r)
	for _, pubkey := range r.GetReserved()[r.GetWant():] {
		k := copyKey(w.key(pubkey))
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			r.Ready--
		}
		w.unreserve(k)
	}
	r.Reserved = r.Reserved[:r.GetWant()]
	mustInsert(w.txn, tableRequests, r)
}

// withdrawRequest deletes a request and assigns its reserved keys to others.
func (w keyTxn) withdrawRequest(r *fsmpb.Request) {
	w.deleteRequest(r)
	w.assignKeys()
}

func (w keyTxn) deleteRequest(r *fsmpb.Request) {
	mustDelete(w.txn, tableRequests, r)
	w.markPoolChanged(r.GetPool())
	for _, pubkey := range r.GetReserved() {
		w.unreserve(copyKey(w.key(pubkey)))
	}
	w.recordPod(auditaction.AllocationWithdraw, r,
		plural(int(r.GetWant()), "key")+w.textIfAudited(", UID %s", r.GetPod().GetUid()))
}

// free marks keys as available, and grants the requests that waited for them. While a restore is
// unconfirmed it quarantines the keys instead, because they may have been assigned after the backup
// was made.
func (w keyTxn) free(keys []*fsmpb.Key) {
	if isRestoreOpen(w.meta) {
		for _, k := range keys {
			w.restores().quarantineWithoutPod(k)
		}
		return
	}
	ready := make(map[string]uint32)
	var waiting []*fsmpb.Pod
	for _, k := range keys {
		k.State = fsmpb.KeyState_KEY_STATE_FREE
		k.Restored = false
		if k.GetPaused() && !w.requestOf(k).GetRemote() {
			w.leaveRequest(k)
		}
		w.putKey(k)
		if r := w.requestOf(k); r != nil {
			ready[k.GetReservedBy()]++
			if ready[k.GetReservedBy()] == 1 {
				waiting = append(waiting, r.GetPod())
			}
		}
	}
	for _, pod := range waiting {
		// Read the request only now, because the loop above may have removed paused keys from it.
		r := copyRequest(w.request(pod))
		r.Ready += ready[pod.FullName()]
		mustInsert(w.txn, tableRequests, r)
		w.grantIfReady(r)
	}
	w.assignKeys()
}

// dropCoveredDeposits makes requests wait for [coveringKeys], instead of paying for new keys. It
// drops one unsigned deposit for each such key that no other request needs.
func (w keyTxn) dropCoveredDeposits(pool uint32) {
	unpaid := countWithPrefix(w.txn, tableDeposits, indexUnpaid, poolKey(pool))
	for range unclaimedCover(w.txn, w.meta, pool, unpaid) {
		d := w.deposits().firstUnpaidDeposit(pool)
		if d == nil {
			return
		}
		w.dropPlannedDeposit(d)
	}
}

// dropPlannedDeposit drops a deposit that was never signed. If a request reserved its key, that
// request lacks a key again.
func (w keyTxn) dropPlannedDeposit(d *fsmpb.Deposit) {
	k := copyKey(w.key(d.GetPubkey()))
	w.leaveRequest(k)
	w.unreserve(k)
}

// leaveRequest removes a key from the request that reserves it, if there is one. It does not lower
// the request's count of ready keys; [keyTxn.takeFromRequest] does. The caller stores the key.
func (w keyTxn) leaveRequest(k *fsmpb.Key) {
	if r := w.requestOf(k); r != nil {
		r = copyRequest(r)
		r.Reserved = slices.DeleteFunc(r.GetReserved(), func(b []byte) bool { return bytes.Equal(b, k.GetPubkey()) })
		mustInsert(w.txn, tableRequests, r)
	}
	k.ReservedBy = ""
}

// takeFromRequest ends the reservation of a free key, if it has one. The caller stores the key.
func (w keyTxn) takeFromRequest(k *fsmpb.Key) {
	if r := w.requestOf(k); r != nil {
		r = copyRequest(r)
		r.Ready--
		mustInsert(w.txn, tableRequests, r)
	}
	w.leaveRequest(k)
}
