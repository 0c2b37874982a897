package fsm

import (
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// WaitsForChain reports whether a key stays in quarantine until the beacon chain shows that its
// validator is inactive. This check follows an operator's confirmation that the validator is
// stopped. Meanwhile, requests wait for the key, and no deposit is paid to replace it (see
// [dueKeys]).
func WaitsForChain(k *fsmpb.Key) bool {
	return k.GetProof().GetCheck() != fsmpb.Proof_CHECK_UNSPECIFIED
}

// IsContradicted reports whether a quarantined key has signed after an operator confirmed that its
// validator was stopped.
func IsContradicted(k *fsmpb.Key) bool {
	return k.GetProof().GetCheck() == fsmpb.Proof_CHECK_CONTRADICTED
}

// freeAt returns the cluster time at which a key's quarantine ends. It applies only to keys that
// are in no allocation. While the key awaits its check on the beacon chain ([WaitsForChain]), the
// result is math.MaxUint64.
func freeAt(k *fsmpb.Key) uint64 {
	if WaitsForChain(k) {
		return math.MaxUint64
	}
	return k.GetFreeAtMs()
}

// replacesProof reports whether an operator may confirm a second time that a key's validator is
// stopped. That is allowed if the key has signed since the first confirmation, or if the command c
// waives the pending check on the beacon chain.
func replacesProof(c *fsmpb.ConfirmStopped, k *fsmpb.Key) bool {
	waivesChainCheck := WaitsForChain(k) && !c.GetCheckChain()
	return IsContradicted(k) || waivesChainCheck
}

func withActivityCheck(p *fsmpb.Proof, check fsmpb.Proof_Check, activeEpoch uint64) *fsmpb.Proof {
	p = proto.CloneOf(p)
	p.Check = check
	p.ActiveEpoch = activeEpoch
	return p
}

// IsWithSigner reports whether pods use the key through the remote signer.
func (v *View) IsWithSigner(k *fsmpb.Key) bool {
	h := k.GetHolder()
	held := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD
	heldRemotely := held && v.Allocation(h.GetNamespace(), h.GetName()).GetRemote()
	return k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED || heldRemotely
}

// SignedElsewhere reports whether a message that the chain shows for the key must have been signed
// outside the cluster. The message is the block at blockSlot, or the attestation of the epoch if
// blockSlot is 0. The caller must ensure that the epoch began after the key's previous user was
// proven to have stopped.
func (v *View) SignedElsewhere(k *fsmpb.Key, epoch, blockSlot uint64) bool {
	if !v.IsWithSigner(k) && k.GetState() != fsmpb.KeyState_KEY_STATE_FREE {
		return false
	}
	h := v.SigningHistory(k.GetPubkey())
	if blockSlot > 0 {
		return h.GetBlock().GetSlot() < blockSlot
	}
	return h.GetAttestation().GetTarget() < epoch
}

// observeActivity records which keys the beacon chain shows as active or inactive. If a quarantined
// key is waiting for this check, inactivity ends the wait, and activity marks the operator's
// confirmation as contradicted. Any other key that signed outside the cluster is paused. A report
// is ignored if the key has received a newer proof of termination in the meantime.
func (w keyTxn) observeActivity(c *fsmpb.ObserveActivity) Result {
	current := func(f *fsmpb.ObserveActivity_Finding) *fsmpb.Key {
		if k := w.key(f.GetPubkey()); k.GetProvenWallMs() == f.GetProvenWallMs() {
			return k
		}
		return nil
	}
	for _, f := range c.GetActive() {
		detail := fmt.Sprintf("attested in epoch %d", c.GetEpoch())
		if f.GetBlockSlot() > 0 {
			detail = fmt.Sprintf("proposed the block of slot %d", f.GetBlockSlot())
		}
		switch k := current(f); {
		case k.GetProof().GetCheck() == fsmpb.Proof_CHECK_AWAITED:
			w.setActivityCheck(k, fsmpb.Proof_CHECK_CONTRADICTED, c.GetEpoch())
			w.record(auditaction.KeyActive, hexName(k.GetPubkey()), detail)
		case w.view().SignedElsewhere(k, c.GetEpoch(), f.GetBlockSlot()):
			w.signing().pause(KeyTarget(k.GetPubkey()), fsmpb.Pause_CAUSE_RUNS_ELSEWHERE,
				detail+" without a signature of this cluster")
		}
	}
	for _, f := range c.GetQuiet() {
		if k := current(f); k.GetProof().GetCheck() == fsmpb.Proof_CHECK_AWAITED {
			w.setActivityCheck(k, fsmpb.Proof_CHECK_UNSPECIFIED, 0)
			action := auditaction.KeyInactive
			if w.pq().isAfterIzar() {
				action = auditaction.KeyUnchecked
			}
			w.record(action, hexName(k.GetPubkey()), fmt.Sprintf("in the two epochs up to %d", c.GetEpoch()))
		}
	}
	w.endQuarantinesWithoutPod()
	return Result{}
}

func (w keyTxn) setActivityCheck(old *fsmpb.Key, check fsmpb.Proof_Check, activeEpoch uint64) {
	k := copyKey(old)
	k.Proof = withActivityCheck(k.GetProof(), check, activeEpoch)
	w.putKey(k)
}

// confirmStoppedElsewhere records an operator's confirmation that a validator outside the cluster
// has stopped using the key. That validator may have signed until now, so the time of the key's
// proof of termination is moved to now.
//
// The remote signer can use the key at once: the key's signing history is marked unknown, so the
// signer refuses anything that could conflict. A pod that signs with its own keystore has no such
// protection. Pods therefore get the keystore only after the usual quarantine period.
func (w keyTxn) confirmStoppedElsewhere(k *fsmpb.Key, c *fsmpb.ResumeSigning) {
	k.ProvenSecond = w.clusterSecond()
	k.ProvenWallMs = max(k.GetProvenWallMs(), w.cmd.GetWallMs())
	w.markHistoryUnknown(k.GetPubkey())
	if !w.follows(useElsewhereIsWaitedOut) {
		w.putKey(k)
		return
	}
	until := max(k.GetFreeAtMs(), w.meta.GetClusterTimeMs()+min(c.GetWaitMs(), maxWaitMS))
	switch {
	case k.GetState() == fsmpb.KeyState_KEY_STATE_FREE:
		w.takeFromRequest(k)
		w.quarantineAfterOtherSigner(k, until, c.GetCheckChain())
	case w.follows(restoresCarryBlocks) && k.GetRestored() && IsQuarantinedWithoutPod(k):
		k.Restored = false
		w.quarantineAfterOtherSigner(k, until, c.GetCheckChain())
	case k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED:
		k.FreeAtMs = until
	case isExported(k) && w.follows(restoresRememberKeystores):
		// The key is retired, but can be exported again.
		k.FreeAtMs = until
	case k.GetHolder() != nil:
		k.FreeAtMs = until
		w.prolongWait(copyAllocation(w.allocation(k.GetHolder())), until)
	case k.GetProof() != nil:
		// The key is in quarantine and its waiting period is running, so extend that period.
		// Without a proof of termination there would be nothing to extend, because the period
		// starts only with the proof.
		k.FreeAtMs = until
	}
	w.putKey(k)
}

// quarantineAfterOtherSigner starts the quarantine of a key that no pod holds. The caller stores
// the key.
func (w keyTxn) quarantineAfterOtherSigner(k *fsmpb.Key, untilMS uint64, checkChain bool) {
	// A key that is still in the quarantine of a restore keeps its fencing token. With a newer
	// token, the key would no longer count for [View.AwaitedSinceRestore], and the cluster would
	// pay for another key.
	if k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING {
		k.Fence = w.nextFence()
	}
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.ProofFence = 0
	k.FreeAtMs = untilMS
	k.Proof = &fsmpb.Proof{
		Kind:         fsmpb.Proof_KIND_OPERATOR,
		By:           truncate(w.cmd.GetCaller().GetName()),
		WallMs:       k.GetProvenWallMs(),
		RanElsewhere: true,
	}
	if checkChain {
		k.Proof.Check = fsmpb.Proof_CHECK_AWAITED
	}
}

// prolongWait withholds an allocation's keystores until the cluster time untilMS. That applies both
// to the current holder and to the next pod that gets the keys. A pod of the remote signer is not
// affected, but its successor may ask for keystores.
func (w keyTxn) prolongWait(a *fsmpb.Allocation, untilMS uint64) {
	a.WithheldUntilMs = max(a.GetWithheldUntilMs(), untilMS)
	if a.GetProof() != nil {
		a.FreeAtMs = max(a.GetFreeAtMs(), untilMS)
	}
	mustInsert(w.txn, tableAllocations, a)
}
