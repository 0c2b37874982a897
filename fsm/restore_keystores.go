package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// carryKeystores pauses every key whose keystore a pod had according to the discarded state, unless
// that pod was proven to have stopped, or has the keystore in the restored state too. It runs after
// the pauses of both states were merged.
func (w restoreTxn) carryKeystores(backup *View, old *entryTxn) {
	if w.follows(pausesForgetStoppedPods) {
		w.recordCarriedPods(backup)
	}
	// If both states had a pause for a key, the merge has kept only one. But the pods of both
	// pauses may still run.
	for _, p := range slices.Concat(collectRows(backup.Pauses()), collectRows(old.view().Pauses())) {
		for _, pod := range p.GetPods() {
			w.signing().pauseForPod(p.GetTarget(), pod, fsmpb.Pause_BLOCK_IN_POD)
		}
	}
	for a := range old.view().Allocations() {
		if a.GetRemote() || a.GetProof() != nil {
			continue
		}
		for _, pubkey := range a.GetKeys() {
			stillListed := proto.Equal(w.key(pubkey).GetHolder(), a.GetPod()) && !w.allocation(a.GetPod()).GetRemote()
			if !stillListed {
				w.signing().pauseForPod(KeyTarget(pubkey), a.GetPod(), fsmpb.Pause_BLOCK_IN_POD)
			}
		}
	}
}

// recordCarriedPods writes an audit record for each pause that lists pods and came from the
// discarded state, because that state's audit records are lost.
func (w restoreTxn) recordCarriedPods(backup *View) {
	for _, p := range collectRows(rows(w.txn, tablePauses, indexFormerHolder)) {
		if p.GetReason() != backup.Pause(p.GetTarget()).GetReason() {
			w.recordPause(auditaction.SigningPause, p.GetTarget(), p.GetReason())
		}
	}
}
