package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// CodeRestored is the code of allocations that a restore has quarantined.
const CodeRestored = "restored"

// rewind makes the restored state (w) safe to use in place of the discarded state (old). What
// happened after the backup is unknown, so everything that may have been reassigned since then is
// blocked until the restore is confirmed. Each table declares its [restoreRule].
func (w restoreTxn) rewind(c *fsmpb.FinishRestore, backup *View, old *entryTxn) *Refusal {
	sameCluster := w.meta.GetClusterId() == old.meta.GetClusterId()
	noRestoreSince := w.meta.GetRestore().GetId() == old.meta.GetRestore().GetId()
	w.beginRestore(c, old)
	if refusal := w.skipUsedNumbers(old); refusal != nil {
		return refusal
	}
	w.keepMembership(old)
	w.meta.LastWithdrawal = old.meta.GetLastWithdrawal()
	w.meta.GraveChanges = old.meta.GetGraveChanges()
	w.countGraveChange(graveRestore)
	w.dropStaged()
	for _, r := range collectRows(rowsFrom(w.txn, tableRequests, nil)) {
		mustDelete(w.txn, tableRequests, r)
	}
	for _, r := range collectRows(rowsFrom(w.txn, tableReturnWindows, nil)) {
		mustDelete(w.txn, tableReturnWindows, r)
	}
	for _, k := range collectRows(rowsFrom(w.txn, tableKeys, nil)) {
		w.rewindKey(k)
	}
	for _, a := range collectRows(rowsFrom(w.txn, tableAllocations, nil)) {
		w.rewindAllocation(a)
	}
	for _, a := range collectRows(rowsFrom(w.txn, tableAccounts, nil)) {
		a = proto.CloneOf(a)
		a.Unsettled = true
		mustInsert(w.txn, tableAccounts, a)
	}
	for _, t := range collectRows(rowsFrom(w.txn, tableTokens, nil)) {
		t = proto.CloneOf(t)
		t.Suspended = true
		mustInsert(w.txn, tableTokens, t)
	}
	w.meta.SeedSearch = nil
	w.recordRestore(c, old)
	w.signing().rewindHistories(old)
	w.meta.HighestJustified = max(w.meta.GetHighestJustified(), old.meta.GetHighestJustified())
	w.meta.FormerJustified = max(w.meta.GetFormerJustified(), old.meta.GetFormerJustified())
	w.keepPools(old, sameCluster)
	if sameCluster && w.follows(restoresKeepSafeguards) {
		w.keepKeystoreBans(old)
		w.keepMoves(old, noRestoreSince)
		w.keys().keepCountedExits(old)
	}
	if sameCluster {
		w.carryErasures(backup, old)
	}
	if w.follows(restoresCarryBlocks) {
		w.carryBlocks(backup, old)
		w.keepPauses(old)
		w.keepRemotePods(old)
		w.noteDiscardedImports(backup, old)
		w.keepAccounts(old)
		w.prepareSearch(backup, old)
	} else {
		w.keepSomeBlocks(old)
	}
	if w.follows(restoresRememberKeystores) {
		w.carryKeystores(backup, old)
	}
	if w.follows(restoresHoldPayments) {
		w.holdDoubtfulPayments(backup, old)
	}
	w.deposits().rewindStakeChanges(old)
	w.keys().keepSubmittedExits(old)
	w.clouds().suspendIdentities()
	if w.follows(restoresKeepRevocations) {
		w.keepRevocations(c, backup, old)
	}
	if sameCluster {
		w.keepLostKeys(old)
	}
	w.keepIzar(old)
	w.keepPQKeys(old)
	if sameCluster {
		w.carrySeedErasures(old)
	}
	w.keepPQRequests(old, sameCluster)
	w.rewindClouds()
	w.recordRevertedAddresses(old)
	return nil
}

// rewindKey makes sure that a key from the backup is not used until the restore is confirmed. It
// quarantines the key or sets its Restored flag. A key that still waits for the cluster to sign its
// first deposit transaction is deleted instead. The key's allocation is handled by
// rewindAllocation.
func (w restoreTxn) rewindKey(old *fsmpb.Key) {
	k := copyKey(old)
	k.ReservedBy = ""
	if k.GetHolder() != nil {
		// Clear any earlier waiting period, because the restore imposes its own.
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
		if WaitsForChain(k) && k.GetProof().GetRanElsewhere() {
			// This key was seen signing outside the cluster. An operator confirmed that the other
			// validator had stopped, but the check on the beacon chain was unfinished. Pause the
			// key, so that an operator must confirm it again.
			w.quarantineWithoutPod(k)
			w.pauseUntilStoppedElsewhere(k, pausedForCheck)
			return
		}
		if WaitsForChain(k) {
			// An operator confirmed that this key's validator had stopped, but the check on the
			// beacon chain was unfinished. Require a new confirmation. Otherwise confirming the
			// restore would free the key without that check.
			k.Fence = w.nextFence()
			k.Proof = nil
			k.FreeAtMs = 0
		}
		if k.GetHolder() == nil && k.GetProof() != nil {
			// Restart the quarantine. It may have ended after the backup was made, and a pod may
			// then have received the key.
			w.quarantineWithoutPod(k)
			return
		}
	case fsmpb.KeyState_KEY_STATE_RETIRED, fsmpb.KeyState_KEY_STATE_OFFERED, fsmpb.KeyState_KEY_STATE_UNSPECIFIED:
	}
	w.putKey(k)
}

const pausedForCheck = "ran elsewhere, and a restore interrupted the check that it has stopped"

// pauseUntilStoppedElsewhere pauses a key until an operator confirms that no validator outside the
// cluster uses it.
func (w restoreTxn) pauseUntilStoppedElsewhere(k *fsmpb.Key, reason string) {
	mustInsert(w.txn, tablePauses, &fsmpb.Pause{
		Target: KeyTarget(k.GetPubkey()),
		Cause:  fsmpb.Pause_CAUSE_RUNS_ELSEWHERE,
		WallMs: w.cmd.GetWallMs(),
		Reason: reason,
	})
}

// dropKey deletes a key that was derived from the seed and never paid for. Such a key has no
// ciphertext, so only the count of keys changes.
func (w restoreTxn) dropKey(k *fsmpb.Key) {
	w.meta.KeyCounts[k.GetState()]--
	mustDelete(w.txn, tableKeys, k)
}

// quarantineWithoutPod gives a key a new fencing token and quarantines it until the restore is
// confirmed.
func (w restoreTxn) quarantineWithoutPod(k *fsmpb.Key) {
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.Holder = nil
	k.Restored = true
	k.Fence = w.nextFence()
	k.Proof = nil
	k.FreeAtMs = 0
	w.putKey(k)
}

// rewindAllocation quarantines an allocation. An earlier proof of termination no longer counts,
// because another pod may have had the keys since the backup.
func (w restoreTxn) rewindAllocation(old *fsmpb.Allocation) {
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

// rewindClouds starts a new generation of credentials for every logical cloud that is applied or
// being applied. This discards the keys and certificates that the backup has for those clouds.
// Kubernetes may still have objects from generations that began after the backup. The periodic
// drift check removes them later.
func (w restoreTxn) rewindClouds() {
	for _, o := range collectRows(objectsUnder(w.txn, kindCloud)) {
		if !IsUp(o.GetCloud()) {
			continue
		}
		next, c := copyCloud(o)
		c.Plan = planWithRevision(c.GetPlan(), w.clouds().nextGeneration())
		w.clouds().beginGeneration(c)
		w.clouds().appendAction(c, "restore")
		w.clouds().putObject(next)
		w.clouds().updateCloudState(c.GetProject(), c.GetMetadata().GetName())
	}
}
