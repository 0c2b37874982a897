package fsm

import (
	"iter"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A retired key leaves its allocation, but its pod still has the keystore, and an import can bring the key back. So the key gets a
// pause that names the pod. The pause has no effect while the key is retired, and survives imports and restores like any other.
//
// It ends with the quarantine of the pod's allocation. If the pod has no allocation left, nothing watches it, and an operator
// confirms its stop with a release. A key that is paused for a further reason must be resumed.

// indexFormerHolder has the pauses that end with a pod's quarantine, by that pod.
const indexFormerHolder = "former_holder"

func endsWithItsPod(p *fsmpb.Pause) bool {
	return p.GetBlock() == fsmpb.Pause_BLOCK_RETIRED_IN_POD && !p.GetOutlastsBlock() && len(p.GetPods()) == 1
}

func formerHolderKey(p *fsmpb.Pause) []byte {
	return append(poolPodKey(p.GetPods()[0]), pauseKey(p.GetTarget())...)
}

// FormerHolders iterates over the keys and pods for which a pause remembers a keystore, after a retirement or a restore.
func (v *View) FormerHolders() iter.Seq2[*fsmpb.Key, *fsmpb.Pod] {
	return func(yield func(*fsmpb.Key, *fsmpb.Pod) bool) {
		for p := range v.Pauses() {
			for _, pod := range p.GetPods() {
				if k := v.PausedKey(p.GetTarget()); k != nil && !yield(k, pod) {
					return
				}
			}
		}
	}
}

// rememberKeystore pauses a key that was just retired, if it can return and its former holder got keystores.
func (w keyTxn) rememberKeystore(k *fsmpb.Key, holder *fsmpb.Pod) {
	if !w.follows(keysRememberKeystores) || holder == nil || w.allocation(holder).GetRemote() || !w.canReturn(k) {
		return
	}
	w.signing().pauseForPod(KeyTarget(k.GetPubkey()), holder, fsmpb.Pause_BLOCK_RETIRED_IN_POD)
}

// confirmFormerHolder handles the release of a pod without an allocation. It reports whether that ends pauses for the pod.
func (w keyTxn) confirmFormerHolder(c *fsmpb.Release) bool {
	a := &fsmpb.Allocation{Pod: &fsmpb.Pod{Namespace: c.GetNamespace(), Name: c.GetPod(), Uid: c.GetPodUid()}}
	if c.GetProof().GetKind() != fsmpb.Proof_KIND_OPERATOR || countWith(w.txn, tablePauses, indexFormerHolder, poolPodKey(a.GetPod())) == 0 {
		return false
	}
	w.recordProof(a, releaseReason{proof: c.GetProof(), waitMS: c.GetWaitMs()})
	w.forgetKeystores(a)
	return true
}

// forgetKeystores ends the pauses for the pod of an allocation that has a proof of termination and was just deleted. The proof
// alone is not enough, because a pod whose lease has expired can take its allocation back without replacing its keystores.
func (w keyTxn) forgetKeystores(a *fsmpb.Allocation) {
	if !w.hasRows(tablePauses) {
		return
	}
	pauses := gather(rows[*fsmpb.Pause](w.txn, tablePauses, indexFormerHolder, poolPodKey(a.GetPod())...))
	now := w.meta.GetClusterTimeMs()
	restOfWait := &fsmpb.ResumeSigning{WaitMs: max(a.GetFreeAtMs(), now) - now}
	for _, p := range pauses {
		w.signing().endPause(p, restOfWait, "pod "+podName(a.GetPod())+" was proven to have stopped")
	}
	if len(pauses) > 0 {
		w.endQuarantinesWithoutPod()
	}
}
