package fsm

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// carryKeystores pauses every key whose keystore the discarded state knew in a pod, unless that pod was proven to have stopped, or
// has the keystore in the restored state too. It runs after the pauses of both states were merged.
func (w restoreTxn) carryKeystores(backup *View, old *entryTxn) {
	// Of two pauses for one key only one has stayed, but the pods of both may still run.
	for _, p := range slices.Concat(gather(backup.Pauses()), gather(old.view().Pauses())) {
		for _, pod := range p.GetPods() {
			w.pauseForPod(p.GetTarget(), pod)
		}
	}
	for a := range old.view().Allocations() {
		if a.GetRemote() || a.GetProof() != nil {
			continue
		}
		for _, pubkey := range a.GetKeys() {
			stillListed := proto.Equal(w.key(pubkey).GetHolder(), a.GetPod()) && !w.allocation(a.GetPod()).GetRemote()
			if !stillListed {
				w.pauseForPod(KeyTarget(pubkey), a.GetPod())
			}
		}
	}
}

// pauseForPod pauses a key, or adds the pod to its pause. The pause outlasts an adoption or an import of the key, because the
// confirmations for those do not name the pod.
func (w restoreTxn) pauseForPod(key *fsmpb.PauseTarget, pod *fsmpb.Pod) {
	present := w.view().Pause(key)
	if slices.ContainsFunc(present.GetPods(), func(other *fsmpb.Pod) bool { return proto.Equal(other, pod) }) {
		return
	}
	reason := "had its keystore in pod " + podName(pod) + " (UID " + pod.GetUid() + ") before the restore"
	if present != nil {
		reason += "; also: " + present.GetReason()
	}
	p := outlastingBlock(cmp.Or(present, &fsmpb.Pause{Target: key, WallMs: w.cmd.GetWallMs()}))
	p.Cause = fsmpb.Pause_CAUSE_RUNS_ELSEWHERE
	p.Block = cmp.Or(p.GetBlock(), fsmpb.Pause_BLOCK_IN_POD)
	p.Reason = truncate(reason)
	p.Pods = append(p.Pods, pod)
	mustInsert(w.txn, tablePauses, p)
	w.signing().markPausedKey(key)
}
