package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file decides the restores of clusters below [GateLevel]. Those levels are released, so these
// decisions must not change.

const pausedForExport = "was exported before a backup without it was restored"

// keepSomeBlocks carries pauses and exports over from the discarded state (old). Under the rule
// [restoresKeepSafeguards], it also pauses some keys that are used outside the cluster.
func (w restoreTxn) keepSomeBlocks(old *entryTxn) {
	if w.follows(restoresKeepSafeguards) {
		w.keepUseElsewhere(old)
	}
	w.keepPauses(old)
	w.keepExports(old)
}

// keepUseElsewhere pauses the keys that a validator outside the cluster began to use after the
// backup, and may still use. Such a key was exported and imported again, or was seen signing
// elsewhere. The discarded state (old) had it in quarantine, but the backup knows nothing of that.
//
// A key that the backup lacks can still appear later, through the search of the chain or another
// restore. Its pause takes effect then. That also covers exported keys, which
// [restoreTxn.keepExports] can retire only if the backup has them.
func (w restoreTxn) keepUseElsewhere(old *entryTxn) {
	for was := range rowsFrom(old.txn, tableKeys, nil) {
		k := w.key(was.GetPubkey())
		usedElsewhere := IsQuarantinedSinceImport(was) && (was.GetReturned() || was.GetProof().GetRanElsewhere())
		stopped := was.GetProof() != nil && !WaitsForChain(was)
		blockedInBackup := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED || IsQuarantinedSinceImport(k)
		switch {
		case k == nil && was.GetRetiredReason() == RetiredExported:
			w.pauseUntilStoppedElsewhere(was, pausedForExport)
		case usedElsewhere && !stopped && !blockedInBackup:
			w.pauseUntilStoppedElsewhere(was, pausedForCheck)
		}
	}
}

// keepExports makes sure that a restore does not bring exported keys back into use. It retires
// every key that the discarded state (old) lists as exported.
func (w restoreTxn) keepExports(old *entryTxn) {
	retired := newRetirement()
	for was := range rowsFrom(old.txn, tableKeys, nil) {
		if was.GetRetiredReason() != RetiredExported {
			continue
		}
		if k := w.key(was.GetPubkey()); k != nil {
			w.keys().retireExported(retired, k, was.GetRetiredDetail())
		}
	}
	w.keys().detachRetiredKeys(retired)
}

// confirmWithoutBarrier ends a restore by writing its wait into every key and allocation.
func (w restoreTxn) confirmWithoutBarrier(c *fsmpb.ConfirmRestore, waitMS uint64) {
	if w.follows(restoresDelayKeystores) {
		w.restartWaits(waitMS)
		w.withholdRestoredKeystores(waitMS)
	}
	for _, pubkey := range w.signing().resumeRemote() {
		if k := copyKey(w.key(pubkey)); w.follows(keysKeepTheirWait) {
			k.FreeAtMs = w.meta.GetClusterTimeMs() + waitMS
			k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
			w.putKey(k)
		}
	}
	w.endRestoreQuarantine(c, func(k *fsmpb.Key) {
		k.FreeAtMs = w.meta.GetClusterTimeMs() + waitMS
		if w.follows(restoresDelayKeystores) && w.signedInSharedPool(k) {
			w.resumeShared(k)
		}
		w.putKey(k)
	})
}

// restartWaits restarts the quarantine of the pods that were released while the restore was
// unconfirmed. Their proof covers only the pod in the backup. Another pod may have received the
// keys later, and may have signed until the confirmation.
func (w restoreTxn) restartWaits(waitMS uint64) {
	for _, a := range collectRows(rowsFrom(w.txn, tableAllocations, nil)) {
		if a.GetProof() == nil {
			continue
		}
		a = copyAllocation(a)
		a.Proof = proto.CloneOf(a.GetProof())
		a.Proof.WallMs = max(a.GetProof().GetWallMs(), w.cmd.GetWallMs())
		a.Proof.Second = w.clusterSecond()
		a.FreeAtMs = max(a.GetFreeAtMs(), w.meta.GetClusterTimeMs()+waitMS)
		mustInsert(w.txn, tableAllocations, a)
	}
}

// withholdRestoredKeystores makes the pods of the backup wait before they get their keystores
// again. Another pod may have signed with those keys until the confirmation, and only that pod's
// own slashing protection knows what it signed.
func (w restoreTxn) withholdRestoredKeystores(waitMS uint64) {
	for _, a := range collectRows(rowsFrom(w.txn, tableAllocations, nil)) {
		if a.GetRemote() {
			continue
		}
		w.keys().prolongWait(copyAllocation(a), w.meta.GetClusterTimeMs()+waitMS)
		for _, pubkey := range a.GetKeys() {
			k := copyKey(w.key(pubkey))
			k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
			w.putKey(k)
		}
	}
}

func (w restoreTxn) signedInSharedPool(k *fsmpb.Key) bool {
	shared := poolByID(w.txn, PoolID(k)).GetSettings().GetCopies() > 0
	return shared && w.view().SigningHistory(k.GetPubkey()) != nil && !WaitsForDeposit(k)
}

// resumeShared gives a key back to the pods of its shared pool as soon as a restore is confirmed.
// These pods sign only through the remote signer, so they need not wait for the quarantine to end.
// The restore marked the key's signing history as unknown, so the signer refuses anything that
// could conflict with a signature made after the backup. The waiting period (FreeAtMs) still
// applies if the key leaves the pool. The caller stores the key.
func (w restoreTxn) resumeShared(k *fsmpb.Key) {
	k.State = fsmpb.KeyState_KEY_STATE_SHARED
	k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
	k.Proof = nil
	k.ProofFence = k.GetFence()
	k.Restored = false
	w.record(auditaction.KeyFree, hexName(k.GetPubkey()), "")
}
