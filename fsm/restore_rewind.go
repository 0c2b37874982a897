package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// CodeRestored is the code of allocations that are quarantined since a restore.
const CodeRestored = "restored"

// rewind prepares the restored state for use, in place of the old one. What happened after the
// backup is unknown, so nothing can be assigned, signed or applied before it was found out,
// and no number is used twice.
//
//   - Numbers are skipped ([entryTxn.skipUsedNumbers]); members are those of the present
//     cluster.
//   - Requests are dropped, and so are keys without a signed deposit: one may have been
//     signed since.
//   - Every allocation is quarantined, without proof. So are free keys, which are marked,
//     and keys with a pending deposit once it is final.
//   - Keys that the discarded state exported stay retired.
//   - Its pools and offered keys are kept, and nothing more is offered until an operator has named earlier deposit data.
//   - Its moves of keys, bans on keystores, pauses and counted exits are kept.
//   - Tokens are suspended, the accounts' next nonces are unknown, and the search for
//     deposits starts again.
//   - Logical clouds that are up get another generation.
func (w *entryTxn) rewind(c *fsmpb.FinishRestore, old *entryTxn) *Refusal {
	sameCluster := w.meta.GetClusterId() == old.meta.GetClusterId()
	noRestoreSince := w.meta.GetRestore().GetId() == old.meta.GetRestore().GetId()
	w.beginRestore(c, old)
	if refusal := w.skipUsedNumbers(old); refusal != nil {
		return refusal
	}
	w.keepMembership(old)
	w.dropStaged()
	for _, r := range gather(lowerBound[*fsmpb.Request](w.txn, tableRequests, nil)) {
		mustDelete(w.txn, tableRequests, r)
	}
	for _, k := range gather(lowerBound[*fsmpb.Key](w.txn, tableKeys, nil)) {
		w.rewindKey(k)
	}
	for _, a := range gather(lowerBound[*fsmpb.Allocation](w.txn, tableAllocations, nil)) {
		w.rewindAllocation(a)
	}
	for _, a := range gather(lowerBound[*fsmpb.Account](w.txn, tableAccounts, nil)) {
		a = proto.CloneOf(a)
		a.Unsettled = true
		mustInsert(w.txn, tableAccounts, a)
	}
	for _, t := range gather(lowerBound[*fsmpb.Token](w.txn, tableTokens, nil)) {
		t = proto.CloneOf(t)
		t.Suspended = true
		mustInsert(w.txn, tableTokens, t)
	}
	w.meta.SeedSearch = nil
	w.recordRestore(c, old)
	w.rewindHistories(old)
	w.keepPools(old, sameCluster)
	if sameCluster && w.atLevel(SafeguardLevel) {
		w.keepKeystoreBans(old)
		w.keepMoves(old, noRestoreSince)
		w.keepCountedExits(old)
	}
	w.keepPauses(old)
	w.keepExports(old)
	w.rewindStakeChanges(old)
	w.rewindClouds()
	return nil
}

// rewindKey quarantines a key, or deletes it if no deposit was ever signed for it. Allocations
// are changed by rewindAllocation.
func (w *entryTxn) rewindKey(old *fsmpb.Key) {
	k := copyKey(old)
	k.ReservedBy = ""
	if k.GetHolder() != nil { // the restore has a wait of its own
		k.FreeAtMs = 0
	}
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_GENERATED:
		w.dropKey(old)
		return
	case fsmpb.KeyState_KEY_STATE_DEPOSITING:
		if d := w.deposit(k.GetPubkey()); isUnpaid(d) {
			w.deleteDeposit(d)
			w.dropKey(old)
			return
		}
		k.Restored = true
	case fsmpb.KeyState_KEY_STATE_FREE, fsmpb.KeyState_KEY_STATE_SHARED:
		w.quarantineWithoutPod(k)
		return
	case fsmpb.KeyState_KEY_STATE_HELD:
		k.State = fsmpb.KeyState_KEY_STATE_RESTING
	case fsmpb.KeyState_KEY_STATE_RESTING:
		if WaitsForChain(k) && k.GetProof().GetRanElsewhere() { // The pause asks for another confirmation, and another check.
			w.quarantineWithoutPod(k)
			mustInsert(w.txn, tablePauses, &fsmpb.Pause{
				Target: KeyTarget(k.GetPubkey()), Cause: fsmpb.Pause_CAUSE_RUNS_ELSEWHERE, WallMs: w.cmd.GetWallMs(),
				Reason: "ran elsewhere, and a restore interrupted the check that it has stopped",
			})
			return
		}
		if WaitsForChain(k) { // it needs a confirmation of its own again: that of the restore would free it unchecked
			k.Fence = w.nextFence()
			k.Proof = nil
			k.FreeAtMs = 0
		}
		if k.GetHolder() == nil && k.GetProof() != nil { // it was confirmed, and may have been assigned since
			w.quarantineWithoutPod(k)
			return
		}
	case fsmpb.KeyState_KEY_STATE_RETIRED, fsmpb.KeyState_KEY_STATE_OFFERED, fsmpb.KeyState_KEY_STATE_UNSPECIFIED:
	}
	w.putKey(k)
}

// dropKey deletes a key that was only generated. It has no ciphertext to count.
func (w *entryTxn) dropKey(k *fsmpb.Key) {
	w.meta.KeyCounts[k.GetState()]--
	mustDelete(w.txn, tableKeys, k)
}

// quarantineWithoutPod quarantines a key until the restore is confirmed, under a new fence.
func (w *entryTxn) quarantineWithoutPod(k *fsmpb.Key) {
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.Holder = nil
	k.Restored = true
	k.Fence = w.nextFence()
	k.Proof = nil
	k.FreeAtMs = 0
	w.putKey(k)
}

// rewindAllocation quarantines an allocation. An earlier proof is void: another pod may have
// had the keys since.
func (w *entryTxn) rewindAllocation(old *fsmpb.Allocation) {
	a := copyAllocation(old)
	a.State = fsmpb.AllocationState_ALLOCATION_STATE_RESTING
	a.Proof = nil
	a.FreeAtMs = 0
	a.LeaseUntilMs = 0
	a.LeaseWaitMs = 0
	a.Code = CodeRestored
	a.Detail = "a backup was restored: what became of the pod after it is not known"
	a.Fence = w.nextFence()
	a.SinceWallMs = w.cmd.GetWallMs()
	mustInsert(w.txn, tableAllocations, a)
}

// rewindClouds gives every cloud that is up another generation, without a key. The drift check
// removes what lost generations left in the clusters.
func (w *entryTxn) rewindClouds() {
	for _, o := range gather(objectsUnder(w.txn, kindCloud)) {
		if !IsUp(o.GetCloud()) {
			continue
		}
		next, c := copyCloud(o)
		c.Plan = planWithRevision(c.GetPlan(), w.nextGeneration())
		w.beginGeneration(c)
		w.remember(c, "restore")
		w.putObject(next)
		w.updateCloudState(c.GetProject(), c.GetMetadata().GetName())
	}
}
