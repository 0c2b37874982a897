package shares

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// minSilence is the minimum time without a report before a pod counts as silent. It matters on
	// chains with short slots, because pods report only once a second.
	minSilence = 3 * time.Second
	// dropAfter is the silence after which a pod is removed from its pool. It joins again with its
	// next report.
	dropAfter  = 10 * time.Minute
	checkEvery = 250 * time.Millisecond
)

// ErrNotLeading means that this node is not the leader, so it does not accept reports about pods.
var ErrNotLeading = errors.New("this node is not the leader and does not track pods")

// Session is the leadership session in which pods are tracked.
type Session interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose commits the command.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// podTracker holds what the leader knows about the pods. Each leadership session has a new one, so
// all timers restart.
type podTracker struct {
	*Shares

	session Session
	silence time.Duration
	began   time.Time
	// failing is true if a command of the last check failed. Only check uses it.
	failing bool

	// counting guards coverage. It is locked before mu.
	counting sync.Mutex
	coverage map[uint32]countedCoverage

	// goingLast includes all pods whose requests for blocks wait for a twin (another pod with the
	// same key). It is read without mu, so that the blocks of all other pods never wait for that
	// lock.
	goingLast atomic.Pointer[map[podID]bool]

	mu      sync.Mutex
	checked time.Time
	// checkedEpoch is the high-water mark of the check for pods that did not attest in an epoch.
	// Each epoch up to it was either checked, or skipped because this node observed only part of
	// that epoch.
	checkedEpoch uint64
	pods         map[podID]*podRecord
	// attestedEpochs has the epochs in which some pod of a pool has attested.
	attestedEpochs map[poolEpoch]bool
	// changes invalidates the cache in coverage. It is incremented whenever a pod changes in a way
	// that can affect [Coverage].
	changes  uint64
	lendable map[uint32]lendable
	// chainNext is the first epoch of the chain that is not in the pods' results.
	chainNext uint64
}

type poolEpoch struct {
	pool  uint32
	epoch uint64
}

// Run tracks the pods until the session ends.
func (s *Shares) Run(ctx context.Context, session Session) error {
	t := s.startTracker(session)
	defer s.tracker.CompareAndSwap(t, nil)
	for sleep.For(ctx, checkEvery) == nil {
		t.check(ctx)
	}
	return nil
}

func (s *Shares) startTracker(session Session) *podTracker {
	now := s.cfg.Now()
	t := &podTracker{
		Shares:         s,
		session:        session,
		silence:        max(s.slot, minSilence),
		began:          now,
		checked:        now,
		checkedEpoch:   s.epochAt(now),
		pods:           map[podID]*podRecord{},
		attestedEpochs: map[poolEpoch]bool{},
		coverage:       map[uint32]countedCoverage{},
		lendable:       map[uint32]lendable{},
	}
	for m := range session.View().AllPoolPods() {
		t.pod(m, now).inherited = true
	}
	t.goingLast.Store(&map[podID]bool{})
	s.tracker.Store(t)
	return t
}

func (t *podTracker) pod(m *fsmpb.PoolPod, now time.Time) *podRecord {
	id := podIDOf(m.GetPod())
	if t.pods[id] == nil {
		t.pods[id] = &podRecord{
			lastLive: now, work: m.GetWork(), keys: map[validator.PublicKey]*podKey{},
			results: Results{Since: now, Failed: hasFailed(m)}, blocks: map[uint64]blockRequest{},
		}
	}
	return t.pods[id]
}

// stateOf returns the leader's in-memory record of a pod, and its state. The record can be nil only
// if the state is [results.Out].
func (t *podTracker) stateOf(view *fsm.View, m *fsmpb.PoolPod) (*podRecord, results.State) {
	switch p := t.pods[podIDOf(m.GetPod())]; {
	case p == nil, !p.live, p.work == fsmpb.PoolPod_WORK_FAILED, isPodPaused(view, m):
		return p, results.Out
	case !p.signing:
		return p, results.Idle
	default:
		return p, results.StateOf(&p.results)
	}
}

func isPodPaused(view *fsm.View, m *fsmpb.PoolPod) bool {
	if view.Pause(fsm.PodTarget(m.GetPod())) != nil {
		return true
	}
	inPool := fsm.PodInPoolTarget(m.GetPod(), view.PoolName(m.GetPool()))
	return view.Pause(inPool) != nil
}

// check applies the timeouts of pods and commits the resulting changes. A command that fails is
// repeated by the next check, so only the first failure of a series is logged.
func (t *podTracker) check(ctx context.Context) {
	view := t.session.View()
	var failure error
	for _, m := range t.applyTimeouts(view) {
		if ctx.Err() != nil {
			return
		}
		if err := t.proposePod(ctx, view, m, nil); err != nil {
			failure = fmt.Errorf("pod %s: %w", m.GetPod().FullName(), err)
		}
	}
	if failure != nil && !t.failing && ctx.Err() == nil {
		t.cfg.Logger.WarnContext(ctx, "cannot store pod state: retrying", "reason", failure)
	}
	t.failing = failure != nil
}

// applyTimeouts returns updated records for the pods that have become silent or must be removed.
// After the end of an epoch, it also checks which pods failed to attest.
func (t *podTracker) applyTimeouts(view *fsm.View) (records []*fsmpb.PoolPod) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	// This node was stalled, so it may have missed reports.
	stalled := now.Sub(t.checked) > t.silence/2
	t.checked = now
	if stalled {
		t.checkedEpoch = t.epochAt(now)
	}
	// The nodes get one slot to report the last attestations of an epoch.
	epochEnded := t.epochAt(now.Add(-t.slot)) > t.checkedEpoch+1
	if epochEnded {
		t.checkedEpoch++
		t.changes++
		maps.DeleteFunc(t.attestedEpochs, func(e poolEpoch, _ bool) bool { return e.epoch < t.checkedEpoch })
	}
	known := map[podID]bool{}
	for m := range view.AllPoolPods() {
		known[podIDOf(m.GetPod())] = true
		p := t.pod(m, now)
		if stalled && p.live {
			p.lastLive = now
		}
		if state := t.presence(view, m, p, now); state != m.GetState() {
			records = append(records, &fsmpb.PoolPod{
				Pool:  m.GetPool(),
				Pod:   m.GetPod(),
				State: state,
				Work:  m.GetWork(),
				Group: m.GetGroup(),
			})
		}
		results.Expire(&p.results, now)
		if _, state := t.stateOf(view, m); stalled || !state.May().Work {
			p.steadyFrom = t.firstProposalEpoch(now)
		}
		if epochEnded {
			t.endEpoch(view, p, t.checkedEpoch, t.attestedEpochs[poolEpoch{m.GetPool(), t.checkedEpoch}])
		}
	}
	maps.DeleteFunc(t.pods, func(id podID, p *podRecord) bool { return !known[id] && now.Sub(p.lastLive) > t.silence })
	return records
}

// presence returns the state that a pod should have, given the time since its last report.
// STATE_UNSPECIFIED means that the pod must be removed from its pool.
func (t *podTracker) presence(view *fsm.View, m *fsmpb.PoolPod, p *podRecord, now time.Time) fsmpb.PoolPod_State {
	switch silent := now.Sub(p.lastLive); {
	case silent > dropAfter, !fsm.AllowsNamespace(view.PoolByID(m.GetPool()), m.GetPod().GetNamespace()):
		return fsmpb.PoolPod_STATE_UNSPECIFIED
	case silent > t.silence:
		p.live = false
		return fsmpb.PoolPod_STATE_SILENT
	default:
		return m.GetState()
	}
}

// proposePod writes the pod's record m to the replicated state. If m.State is unspecified, it
// removes the pod from its pool instead.
func (t *podTracker) proposePod(ctx context.Context, view *fsm.View, m *fsmpb.PoolPod, by *fsmpb.Caller) error {
	body := &fsmpb.SetPoolPod{Pool: view.PoolName(m.GetPool()), Pod: m}
	// The command identifies the pool by name, so the numeric ID is cleared.
	m.Pool = 0
	_, err := t.session.Propose(ctx, &fsmpb.Command{Caller: by, Body: fsmpb.BodyOf(body)})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changes++
	return err
}

// RecordAnswers takes a node's report of the signing requests that it has answered for each pod.
// The leader uses these reports as evidence that a pod's validator client works.
func (s *Shares) RecordAnswers(list []Answers) error {
	t := s.tracker.Load()
	if t == nil {
		return ErrNotLeading
	}
	view := t.session.View()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range list {
		m := view.PoolPod(a.Pod)
		if m == nil {
			continue
		}
		p := t.pod(m, t.cfg.Now())
		if a.Kind == SyncMessage {
			p.recordSyncMessages(a.Keys, a.Epoch)
		}
		if a.Kind == Block {
			p.recordProposal(a.Keys, a.Slot, a.Signed)
		}
		if a.Kind == outdatedAttestation {
			p.outdatedBefore = max(p.outdatedBefore, a.Epoch+1)
		}
		if a.Kind == Attestation {
			if !p.signing {
				t.changes++
			}
			p.recordAttestations(a.Keys, a.Epoch, a.Signed)
			t.attestedEpochs[poolEpoch{m.GetPool(), a.Epoch}] = true
		}
	}
	return nil
}

// Report records a pod's status report, and returns the keys that the pod should use. If the pod is
// not entitled to keys, the error wraps an [*fsm.Refusal]. The caller must pass only one report at
// a time for each pod name.
func (s *Shares) Report(ctx context.Context, r *Report) (Share, error) {
	t := s.tracker.Load()
	if t == nil {
		return Share{}, ErrNotLeading
	}
	view := t.session.View()
	if r.Pool == "" {
		return s.fixedShare(view, r)
	}
	if refusal := view.RefusePoolPod(r.Pool, r.Pod); refusal != nil {
		return Share{}, refusal
	}
	pool := view.Pool(r.Pool)
	m := view.PoolPod(r.Pod)
	if m == nil && r.State != Up {
		return s.withoutKeys(pool, "the pod joins the pool when its validator client responds"), nil
	}
	if m == nil {
		if err := t.join(ctx, view, r); err != nil {
			return Share{}, err
		}
		m = &fsmpb.PoolPod{Pool: pool.GetId(), Pod: r.Pod}
	}
	next := t.applyReport(view, m, r)
	by := r.Caller
	claimed := next.GetState() != m.GetState() || next.GetGroup() != m.GetGroup()
	if claimed && r.IsSlowed && !stepsDown(m, next) {
		return Share{}, &fsm.Refusal{
			Code:   fsm.Code(signerreason.TooManyChanges),
			Detail: "the credential of pod " + r.Pod.FullName() + " has used up its allowance of audit records: stop the program that repeats changes",
		}
	}
	if !claimed {
		// At most the Work field has changed. The leader decides that field, so do not attribute
		// the command to the pod.
		by = nil
	}
	if claimed || next.GetWork() != m.GetWork() {
		if err := t.proposePod(ctx, view, next, by); err != nil {
			return Share{}, err
		}
	}
	return t.shareFor(ctx, pool, r), nil
}

// stepsDown reports whether a pod gives up its share or leaves. That must never wait, because other
// pods take over its duties only afterward.
func stepsDown(old, next *fsmpb.PoolPod) bool {
	const ready = fsmpb.PoolPod_STATE_READY
	return next.GetState() == fsmpb.PoolPod_STATE_UNSPECIFIED || (old.GetState() == ready && next.GetState() != ready)
}

// join prepares for a pod to join its pool. It removes silent pods with the same name, and fails if
// the name is still taken.
func (t *podTracker) join(ctx context.Context, view *fsm.View, r *Report) error {
	for m := range view.PoolPodsNamed(r.Pod.GetNamespace(), r.Pod.GetName()) {
		if m.GetState() != fsmpb.PoolPod_STATE_SILENT {
			continue
		}
		if err := t.proposePod(ctx, view, &fsmpb.PoolPod{Pool: m.GetPool(), Pod: m.GetPod()}, r.Caller); err != nil {
			return err
		}
	}
	if refusal := t.session.View().RefuseTakenName(r.Pod); refusal != nil {
		return refusal
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.pods, podIDOf(r.Pod))
	return nil
}

// applyReport applies a pod's report to the leader's memory, and returns the pod's new record for
// the replicated state.
func (t *podTracker) applyReport(view *fsm.View, m *fsmpb.PoolPod, r *Report) *fsmpb.PoolPod {
	table := t.recentTables()[m.GetPool()]
	listed := r.loadedOfPool(view, m.GetPool())
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	p := t.pod(m, now)
	next := &fsmpb.PoolPod{
		Pool:    m.GetPool(),
		Pod:     r.Pod,
		State:   p.recordState(r.State, now),
		Node:    r.Node,
		MaxKeys: r.MaxKeys,
	}
	if r.LoadedVersion != p.loadedVersion && (len(r.Loaded) > 0 || r.LoadedVersion == "") {
		p.recordLoaded(listed, r.LoadedVersion, t.firstProposalEpoch(now))
		t.changes++
	}
	if p.inherited && p.live && r.LoadedVersion == p.loadedVersion {
		p.rebuildAssignment(view, table, m, t.epochAt(now))
		t.changes++
	}
	if isPodPaused(view, m) {
		p.results.Pause(now)
		p.work = fsmpb.PoolPod_WORK_FAILED
	} else if p.work == fsmpb.PoolPod_WORK_FAILED && t.keyToLend(view, m.GetPool(), table, now) == nil {
		p.work = fsmpb.PoolPod_WORK_UNSPECIFIED
		p.results.Failed = false
	}
	next.Work = p.work
	next.Group = r.Group
	return next
}
