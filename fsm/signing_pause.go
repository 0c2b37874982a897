package fsm

import (
	"cmp"
	"encoding/hex"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

// MaxPauseTargets limits the targets of one command.
const MaxPauseTargets = 1000

// Paused means that signing with the key is paused.
const Paused = Code(signerreason.Paused)

// AllTarget returns the pause target that covers every key.
func AllTarget() *fsmpb.PauseTarget { return &fsmpb.PauseTarget{Scope: fsmpb.PauseTarget_SCOPE_ALL} }

// PodTarget returns the pause target that covers every pod with this name, whatever its UID.
func PodTarget(p *fsmpb.Pod) *fsmpb.PauseTarget {
	return &fsmpb.PauseTarget{Scope: fsmpb.PauseTarget_SCOPE_POD, Name: p.FullName()}
}

// PodInPoolTarget returns the pause target that stops pods with this name from signing with the
// keys of one pool.
func PodInPoolTarget(p *fsmpb.Pod, pool string) *fsmpb.PauseTarget {
	return &fsmpb.PauseTarget{Scope: fsmpb.PauseTarget_SCOPE_POD, Name: p.FullName(), Pool: pool}
}

// PoolTarget returns the target that covers every key of a pool, whichever pod has it.
func PoolTarget(name string) *fsmpb.PauseTarget {
	return &fsmpb.PauseTarget{Scope: fsmpb.PauseTarget_SCOPE_POOL, Name: name}
}

// KeyTarget returns the target that covers one key, whichever pod has it.
func KeyTarget(pubkey []byte) *fsmpb.PauseTarget {
	return &fsmpb.PauseTarget{Scope: fsmpb.PauseTarget_SCOPE_KEY, Name: hexName(pubkey)}
}

// TargetsOf returns the pause targets that cover this pod's use of this key, from narrowest to
// widest.
func (v *View) TargetsOf(p *fsmpb.Pod, k *fsmpb.Key) []*fsmpb.PauseTarget {
	return append([]*fsmpb.PauseTarget{KeyTarget(k.GetPubkey())}, TargetsOfPod(p, v.PoolOf(k))...)
}

// TargetsOfPod returns the pause targets that cover this pod's use of all keys in the pool, from
// narrowest to widest.
func TargetsOfPod(p *fsmpb.Pod, pool string) []*fsmpb.PauseTarget {
	return []*fsmpb.PauseTarget{PodInPoolTarget(p, pool), PodTarget(p), PoolTarget(pool), AllTarget()}
}

// FirstPause checks the targets in order, and returns the first pause that it finds. It returns nil
// if no target is paused.
func (v *View) FirstPause(targets []*fsmpb.PauseTarget) *fsmpb.Pause {
	for _, t := range targets {
		if found := v.Pause(t); found != nil {
			return found
		}
	}
	return nil
}

// TargetName returns "all", or the scope and the name, such as "pod ns/a" or "pod ns/a in pool b".
// Audit records use it as their object, so it must not change.
func TargetName(t *fsmpb.PauseTarget) string {
	scope := strings.ToLower(strings.TrimPrefix(t.GetScope().String(), "SCOPE_"))
	if t.GetPool() != "" {
		return scope + " " + t.GetName() + " in pool " + t.GetPool()
	}
	return strings.TrimSuffix(scope+" "+t.GetName(), " ")
}

// ParseTarget reverses [TargetName]. For any other text, the target's scope is unspecified.
func ParseTarget(text string) *fsmpb.PauseTarget {
	scope, name, _ := strings.Cut(text, " ")
	t := &fsmpb.PauseTarget{Name: name}
	switch scope {
	case "all":
		t.Scope = fsmpb.PauseTarget_SCOPE_ALL
	case "pool":
		t.Scope = fsmpb.PauseTarget_SCOPE_POOL
	case "pod":
		t.Scope = fsmpb.PauseTarget_SCOPE_POD
		t.Name, t.Pool, _ = strings.Cut(name, " in pool ")
	case "key":
		t.Scope = fsmpb.PauseTarget_SCOPE_KEY
	}
	return t
}

func pauseKey(t *fsmpb.PauseTarget) []byte {
	key := append([]byte{byte(t.GetScope())}, t.GetName()...) //nolint:gosec // there are few scopes
	if t.GetPool() != "" {
		key = append(key, "\x00"+t.GetPool()...)
	}
	return key
}

// Pauses iterates over all pauses, the widest scope first.
func (v *View) Pauses() iter.Seq[*fsmpb.Pause] {
	return rowsFrom(v.txn, tablePauses, nil)
}

// Pause returns the pause of exactly this target, or nil if there is none.
func (v *View) Pause(t *fsmpb.PauseTarget) *fsmpb.Pause {
	return rowByID(v.txn, tablePauses, pauseKey(t))
}

// PauseOf returns the narrowest pause that stops the pod from signing with the key, or nil if there
// is none. The pod may be nil.
func (v *View) PauseOf(p *fsmpb.Pod, k *fsmpb.Key) *fsmpb.Pause {
	return pauseOf(v.txn, p, k.GetPubkey())
}

func pauseOf(txn *memdb.Txn, p *fsmpb.Pod, pubkey []byte) *fsmpb.Pause {
	if lowestRow(txn, tablePauses, indexID) == nil {
		return nil
	}
	v := &View{txn: txn}
	return v.FirstPause(v.TargetsOf(p, v.Key(pubkey)))
}

// PausedKey returns the key that a target names. It returns nil if the key is unknown or the target
// has another scope.
func (v *View) PausedKey(t *fsmpb.PauseTarget) *fsmpb.Key {
	pubkey, err := hex.DecodeString(strings.TrimPrefix(t.GetName(), "0x"))
	if t.GetScope() != fsmpb.PauseTarget_SCOPE_KEY || err != nil || hexName(pubkey) != t.GetName() {
		return nil
	}
	return v.Key(pubkey)
}

// EndsWithItsPool reports whether a confirmation for a whole pool ends a key's pause. It does if
// the only thing known is that the key has signed outside the cluster. A key that was exported,
// retired or paused by an operator, or whose keystore a pod may have, needs a confirmation that
// names it.
func (v *View) EndsWithItsPool(p *fsmpb.Pause) bool {
	hasFurtherCause := hasBlock(p) || p.GetOutlastsBlock() || len(p.GetPods()) > 0 ||
		strings.Contains(p.GetReason(), pausedForExport)
	if p.GetCause() != fsmpb.Pause_CAUSE_RUNS_ELSEWHERE || hasFurtherCause {
		return false
	}
	k := v.PausedKey(p.GetTarget())
	return k != nil && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED
}

// RefusePaused returns a refusal if a pause stops the pod from signing with the key. The pod may be
// nil.
func (v *View) RefusePaused(p *fsmpb.Pod, pubkey []byte) *Refusal {
	return refusePaused(v.txn, p, pubkey)
}

func refusePaused(txn *memdb.Txn, p *fsmpb.Pod, pubkey []byte) *Refusal {
	if found := pauseOf(txn, p, pubkey); found != nil {
		return refuseSigningPaused(hexName(pubkey), TargetName(found.GetTarget()))
	}
	return nil
}

// pauseSigning pauses the targets. It refuses a target that does not exist, so that a mistyped name
// does not look like a successful pause. A target that is already paused keeps its reason.
func (w signingTxn) pauseSigning(c *fsmpb.PauseSigning) Result {
	if n := len(c.GetTargets()); n == 0 || n > MaxPauseTargets || c.GetReason() == "" {
		return Result{Refusal: refusePauseInvalid(n, MaxPauseTargets)}
	}
	for _, t := range c.GetTargets() {
		if !w.targetExists(t) {
			return Result{Refusal: refusePauseTargetUnknown(truncate(TargetName(t)))}
		}
	}
	for _, t := range c.GetTargets() {
		w.pause(t, fsmpb.Pause_CAUSE_OPERATOR, c.GetReason())
	}
	return Result{}
}

func (w signingTxn) targetExists(t *fsmpb.PauseTarget) bool {
	v := w.view()
	if t.GetPool() != "" && t.GetScope() != fsmpb.PauseTarget_SCOPE_POD {
		return false
	}
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_ALL:
		return t.GetName() == ""
	case fsmpb.PauseTarget_SCOPE_POOL:
		return t.GetName() == DefaultPool || v.Pool(t.GetName()) != nil
	case fsmpb.PauseTarget_SCOPE_POD:
		namespace, name, _ := strings.Cut(t.GetName(), "/")
		pools := v.PoolsOfPod(namespace, name)
		inAnyPool := t.GetPool() == "" && len(pools) > 0
		if inAnyPool || slices.Contains(pools, t.GetPool()) || v.Pause(t) != nil {
			return true
		}
		// Also accept a pod that has used the remote signer before, because it can rejoin a shared
		// pool at any time.
		return t.GetPool() == "" && w.follows(formerPodsCanBePaused) && w.wasRemote(t.GetName())
	default:
		return v.PausedKey(t) != nil
	}
}

// pause pauses signing for a target. If the target is already paused, the existing pause stays,
// with one exception: an automatic pause replaces a pause with a different cause. The automatic
// cause must be stored, because it can require an operator's confirmation before signing resumes.
func (w signingTxn) pause(t *fsmpb.PauseTarget, cause fsmpb.Pause_Cause, reason string) {
	old := w.view().Pause(t)
	causes := []fsmpb.Pause_Cause{old.GetCause(), cause}
	keepsBothReasons := w.follows(findingsKeepOperatorsReasons) &&
		slices.Contains(causes, fsmpb.Pause_CAUSE_OPERATOR) && slices.Contains(causes, fsmpb.Pause_CAUSE_RUNS_ELSEWHERE)
	if old != nil && (old.GetCause() == cause || cause == fsmpb.Pause_CAUSE_OPERATOR) {
		if hasBlock(old) || keepsBothReasons {
			w.addReason(old, reason)
		}
		return
	}
	p := &fsmpb.Pause{
		Target: t,
		Cause:  cause,
		Reason: truncate(reason),
		By:     truncate(w.cmd.GetCaller().GetName()),
		WallMs: w.cmd.GetWallMs(),
	}
	if keepsBothReasons {
		p.Reason = truncate(reason + "; also: " + old.GetReason())
		p.OutlastsBlock = true
	}
	mustInsert(w.txn, tablePauses, p)
	w.recordPause(auditaction.SigningPause, t, reason)
	w.markPausedKey(t)
}

// addReason gives a further reason to the pause of a key that runs elsewhere, or may do so
// (restore_blocks.go). One command ends the pause for both reasons, so the operator must see both.
func (w signingTxn) addReason(old *fsmpb.Pause, reason string) {
	p := outlastingBlock(old)
	if further := "; also: " + reason; w.follows(keysRememberKeystores) && !strings.Contains(p.GetReason(), further) {
		p.Reason = truncate(p.GetReason() + further)
		p.By = truncate(w.cmd.GetCaller().GetName())
	}
	if !proto.Equal(p, old) {
		mustInsert(w.txn, tablePauses, p)
		w.recordPause(auditaction.SigningPause, p.GetTarget(), reason)
	}
}

const hadKeystore = "had its keystore in pod "

// These texts end the reason that a pause has for each of its pods. untilStopped replaces the other
// two. It is the shortest, so the replacement never pushes a further reason over the length limit.
const (
	whenRetired   = "when it was retired"
	beforeRestore = "before the restore"
	untilStopped  = "until it stopped"
)

func keystoreReason(pod *fsmpb.Pod, when string) string {
	return hadKeystore + pod.FullName() + " (UID " + pod.GetUid() + ") " + when
}

// pauseForPod pauses a key whose keystore a pod may still have, or adds the pod to the key's pause.
// The pause outlasts an adoption or an import of the key, because the operator's confirmation after
// an adoption or an import does not name the pod.
func (w signingTxn) pauseForPod(key *fsmpb.PauseTarget, pod *fsmpb.Pod, block fsmpb.Pause_Block) {
	present := w.view().Pause(key)
	if pauseListsPod(present, pod) {
		return
	}
	byRestore := block == fsmpb.Pause_BLOCK_IN_POD
	reason := keystoreReason(pod, whenRetired)
	if byRestore {
		reason = keystoreReason(pod, beforeRestore)
	}
	p := &fsmpb.Pause{Target: key, WallMs: w.cmd.GetWallMs(), OutlastsBlock: byRestore}
	if present != nil {
		reason += "; also: " + present.GetReason()
		p = outlastingBlock(present)
	}
	if w.follows(pausesForgetStoppedPods) {
		// A restore does not check paused keys for activity, so a pause from a restore must end
		// with a resume, which makes that check.
		p.OutlastsBlock = byRestore || (present != nil && !endsWithItsPods(present))
	}
	p.Cause = fsmpb.Pause_CAUSE_RUNS_ELSEWHERE
	p.Block = cmp.Or(p.GetBlock(), block)
	p.Reason = truncate(reason)
	p.Pods = append(p.Pods, pod)
	mustInsert(w.txn, tablePauses, p)
	w.markPausedKey(key)
	if w.follows(recordsListKeys) {
		w.recordPause(auditaction.SigningPause, key, p.GetReason())
	}
}

// forgetPod takes a stopped pod off a pause. The pause ends if it has no other pod or reason. The
// key gets this pod's wait (c.WaitMs) even if the pause continues, because the last of several pods
// may end the pause before that wait has passed. If only a resume can end the pause, the resume
// starts the wait instead, together with its check of the chain.
func (w signingTxn) forgetPod(old *fsmpb.Pause, pod *fsmpb.Pod, c *fsmpb.ResumeSigning) {
	if endsWithItsPods(old) && len(old.GetPods()) == 1 {
		w.endPause(old, c, "pod "+pod.FullName()+" was proven to have stopped")
		return
	}
	p := proto.CloneOf(old)
	p.Pods = slices.DeleteFunc(p.Pods, func(other *fsmpb.Pod) bool { return proto.Equal(other, pod) })
	for _, when := range []string{whenRetired, beforeRestore} {
		p.Reason = strings.ReplaceAll(p.GetReason(), keystoreReason(pod, when), keystoreReason(pod, untilStopped))
	}
	mustInsert(w.txn, tablePauses, p)
	if k := w.view().PausedKey(p.GetTarget()); k != nil && !p.GetOutlastsBlock() {
		w.keys().confirmStoppedElsewhere(copyKey(k), c)
	}
	w.recordPause(auditaction.SigningPause, p.GetTarget(), p.GetReason())
}

// hasOwnPause reports whether this key is paused individually, and not just through its pod or
// pool. [entryTxn.putKey] stores the answer in the key's field Paused.
func (w signingTxn) hasOwnPause(k *fsmpb.Key) bool {
	return w.follows(pausedKeysAreSetAside) && w.hasRows(tablePauses) && w.view().Pause(KeyTarget(k.GetPubkey())) != nil
}

// markPausedKey updates a key's Paused field after the key's pause has begun or ended. It does
// nothing unless t targets a single key.
//
// A newly paused key may be reserved for a pod that is still waiting for its keystores. That
// reservation is canceled, so that the pod gets a different key.
func (w signingTxn) markPausedKey(t *fsmpb.PauseTarget) {
	old := w.view().PausedKey(t)
	if old == nil || old.GetPaused() == w.hasOwnPause(old) {
		return
	}
	k := copyKey(old)
	if !old.GetPaused() && k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && !w.requestOf(k).GetRemote() {
		w.keys().takeFromRequest(k)
	}
	w.putKey(k)
}

// markPausedKeys updates the Paused field of every key that is paused individually. That is needed
// after a restore, and for pauses that were created before [pausedKeysAreSetAside].
func (w signingTxn) markPausedKeys() {
	for _, p := range collectRows(w.view().Pauses()) {
		w.markPausedKey(p.GetTarget())
	}
}

// pauseOnSlashing pauses the key's pool if the key has changed from active to slashed and the
// pool's settings ask for that. A key that was already slashed when the cluster first saw it pauses
// nothing.
func (w signingTxn) pauseOnSlashing(old, k *fsmpb.Key) {
	if !isSlashedAndInUse(k) || isSlashedAndInUse(old) || !strings.HasPrefix(old.GetValidatorStatus(), "active_") {
		return
	}
	if pool := poolByID(w.txn, PoolID(k)); pool.GetSettings().GetPauseOnSlashing() {
		w.pause(PoolTarget(pool.GetName()), fsmpb.Pause_CAUSE_SLASHING, "key "+hexName(k.GetPubkey())+" was slashed")
	}
}

// resumeSigning ends the pauses of exactly these targets. Wider and narrower pauses stay in force.
func (w signingTxn) resumeSigning(c *fsmpb.ResumeSigning) Result {
	if n := len(c.GetTargets()); n == 0 || n > MaxPauseTargets {
		return Result{Refusal: refusePauseInvalid(n, MaxPauseTargets)}
	}
	v := w.view()
	for _, t := range c.GetTargets() {
		if v.Pause(t).GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE && !c.GetConfirmStopped() {
			return Result{Refusal: refuseKeyRunsElsewhere(t.GetName())}
		}
	}
	for _, t := range c.GetTargets() {
		if p := v.Pause(t); p != nil {
			w.endPause(p, c, "confirmed to be stopped elsewhere")
		}
	}
	if w.follows(useElsewhereIsWaitedOut) {
		w.keys().endQuarantinesWithoutPod()
	}
	return Result{}
}

// endPause deletes a pause. If the pause was for a key that ran elsewhere, the wait c.WaitMs
// begins, and the evidence is recorded.
func (w signingTxn) endPause(p *fsmpb.Pause, c *fsmpb.ResumeSigning, evidence string) {
	mustDelete(w.txn, tablePauses, p)
	detail := ""
	if k := w.view().PausedKey(p.GetTarget()); k != nil && p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE {
		detail = evidence
		w.keys().confirmStoppedElsewhere(copyKey(k), c)
	}
	w.markPausedKey(p.GetTarget())
	w.recordPause(auditaction.SigningResume, p.GetTarget(), detail)
}

func (c *invariantChecker) checkPauses() {
	w := &entryTxn{txn: c.view.txn, meta: c.meta}
	for k := range c.view.Keys(nil) {
		if k.GetPaused() != w.signing().hasOwnPause(k) {
			c.failf("key %x is marked as paused: %t, against the table of pauses", k.GetPubkey(), k.GetPaused())
		}
	}
	for p := range c.view.Pauses() {
		scope := p.GetTarget().GetScope()
		cause := p.GetCause()
		needsKey := cause == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE && scope != fsmpb.PauseTarget_SCOPE_KEY
		needsPool := cause == fsmpb.Pause_CAUSE_SLASHING && scope != fsmpb.PauseTarget_SCOPE_POOL
		if scope == fsmpb.PauseTarget_SCOPE_UNSPECIFIED || p.GetReason() == "" || needsKey || needsPool {
			c.failf("the pause of %s has the cause %v and the reason %q",
				TargetName(p.GetTarget()), cause, p.GetReason())
		}
	}
}
