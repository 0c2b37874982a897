package fsm

import (
	"cmp"
	"encoding/hex"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A retired key leaves its allocation, but its pod still has the keystore, and an import can bring
// the key back. So the key gets a pause that lists the pod. The pause has no effect while the key
// is retired, and survives imports and restores like any other pause. A restore lists pods in the
// same way (restore_keystores.go).
//
// The end of a pod's quarantine takes the pod off every list. If the pod has no allocation left,
// the cluster no longer watches it, so an operator must confirm with a release that it has stopped.
// A pause ends when its last pod is taken off, unless the pause has a further reason or comes from
// a restore (OutlastsBlock).

// indexFormerHolder has the pauses that list pods. A pause with one pod is indexed by that pod.
// Pauses with several pods are indexed under the prefix severalPods.
const indexFormerHolder = "former_holder"

// severalPods cannot be the start of a pod's index key, because a namespace is never empty.
const severalPods = "\x00"

func listsPods(p *fsmpb.Pause) bool { return len(p.GetPods()) > 0 }

func pauseListsPod(p *fsmpb.Pause, pod *fsmpb.Pod) bool {
	return slices.ContainsFunc(p.GetPods(), func(other *fsmpb.Pod) bool { return proto.Equal(other, pod) })
}

func endsWithItsPods(p *fsmpb.Pause) bool { return listsPods(p) && !p.GetOutlastsBlock() }

func formerHolderKey(p *fsmpb.Pause) []byte {
	if len(p.GetPods()) > 1 {
		return append([]byte(severalPods), pauseKey(p.GetTarget())...)
	}
	return append(poolPodKey(p.GetPods()[0]), pauseKey(p.GetTarget())...)
}

// FormerHolders iterates over the keys and pods for which a pause remembers a keystore, after a
// retirement or a restore. If a restore has discarded the key, the yielded key has only its public
// key and the pool [NoPool].
func (v *View) FormerHolders() iter.Seq2[*fsmpb.Key, *fsmpb.Pod] {
	return func(yield func(*fsmpb.Key, *fsmpb.Pod) bool) {
		for p := range v.Pauses() {
			for _, pod := range p.GetPods() {
				pubkey, _ := hex.DecodeString(strings.TrimPrefix(p.GetTarget().GetName(), "0x"))
				if !yield(cmp.Or(v.Key(pubkey), &fsmpb.Key{Pubkey: pubkey, Origin: unplacedPoolID << termsBits}), pod) {
					return
				}
			}
		}
	}
}

// pausesAwaiting returns the pauses that list the pod and must be updated when the pod has stopped.
func (w keyTxn) pausesAwaiting(pod *fsmpb.Pod) []*fsmpb.Pause {
	alone := collectRows(rows(w.txn, tablePauses, indexFormerHolder, poolPodKey(pod)...))
	withOthers := collectRows(rows(w.txn, tablePauses, indexFormerHolder, []byte(severalPods)...))
	return slices.DeleteFunc(append(alone, withOthers...), func(p *fsmpb.Pause) bool {
		changes := w.follows(pausesForgetStoppedPods) || endsWithItsPods(p)
		return !changes || !pauseListsPod(p, pod)
	})
}

// rememberKeystore pauses a key that was just retired, if an import can bring the key back and its
// former holder got keystores.
func (w keyTxn) rememberKeystore(k *fsmpb.Key, holder *fsmpb.Pod) {
	if !w.follows(keysRememberKeystores) || holder == nil || w.allocation(holder).GetRemote() || !w.canReimport(k) {
		return
	}
	w.signing().pauseForPod(KeyTarget(k.GetPubkey()), holder, fsmpb.Pause_BLOCK_RETIRED_IN_POD)
}

// confirmFormerHolder handles the release of a pod whose keystores are in no allocation. It reports
// whether any pause was waiting for that confirmation.
func (w keyTxn) confirmFormerHolder(c *fsmpb.Release) bool {
	a := &fsmpb.Allocation{Pod: &fsmpb.Pod{Namespace: c.GetNamespace(), Name: c.GetPod(), Uid: c.GetPodUid()}}
	if c.GetProof().GetKind() != fsmpb.Proof_KIND_OPERATOR || len(w.pausesAwaiting(a.GetPod())) == 0 {
		return false
	}
	w.recordProof(a, releaseReason{proof: c.GetProof(), waitMS: c.GetWaitMs()})
	w.forgetKeystores(a)
	return true
}

// forgetKeystores takes the pod of an allocation off all pauses. The allocation has a proof of
// termination and was just deleted. The proof alone is not enough, because a pod whose lease has
// expired can take its allocation back without replacing its keystores. An allocation of the remote
// signer can end while its pod still runs, so its end does not show that the pod has stopped.
func (w keyTxn) forgetKeystores(a *fsmpb.Allocation) {
	mayStillRun := a.GetRemote() && w.follows(pausesForgetStoppedPods)
	if mayStillRun || !w.hasRows(tablePauses) {
		return
	}
	pauses := w.pausesAwaiting(a.GetPod())
	now := w.meta.GetClusterTimeMs()
	remainingWait := &fsmpb.ResumeSigning{WaitMs: max(a.GetFreeAtMs(), now) - now}
	for _, p := range pauses {
		w.signing().forgetPod(p, a.GetPod(), remainingWait)
	}
	if len(pauses) > 0 {
		w.endQuarantinesWithoutPod()
	}
}
