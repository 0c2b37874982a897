package watcher

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// missedDutyThreshold is a noise threshold: up to this many missed duties in one epoch can be bad
// luck rather than a fault.
const missedDutyThreshold = 3

// startEpochs is the number of missed epochs in a row that a validator client's startup can no
// longer explain, even with a doppelganger check.
const startEpochs = 4

// HolderOf returns the pool and the pod that have a key now.
func HolderOf(view *fsm.View, k *fsmpb.Key) Holder {
	h := Holder{Pool: view.PoolOf(k)}
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		h.Namespace = k.GetHolder().GetNamespace()
		h.Pod = k.GetHolder().GetName()
	}
	return h
}

func (w *Watcher) proposal(k *fsmpb.Key, h Holder, slot uint64) Proposal {
	return Proposal{
		Holder: h,
		Slot:   slot,
		At:     w.clock.TimeOf(slot).UTC(),
		Pubkey: validator.PublicKey(k.GetPubkey()).String(),
		Index:  k.GetValidatorIndex(),
	}
}

// evaluate evaluates a finished epoch. It pauses the keys that signed outside the cluster, counts
// the duties that each key performed or missed, and publishes the counts.
func (w *Watcher) evaluate(ctx context.Context, c *beaconapi.Client, s keystate.Session, r *epochRecord) error {
	view := s.View()
	keys := keysByValidatorIndex(view)
	if err := w.pauseKeysActiveElsewhere(ctx, s, keys, r); err != nil {
		return err
	}
	t := w.newEpochTally(view, r)
	t.voteless = r.votelessSlots(keys)
	t.isConclusive = r.conclusiveSlots(keys)
	for _, k := range keys {
		t.addAttestation(k)
	}
	t.addSyncMessages(keys)
	t.addProposals(ctx, c, keys)
	t.evaluateVotes()
	if w.record != nil {
		t.shared.Proposals = t.outcomes(keys)
		w.record(&t.shared)
	}
	t.publish()
	return nil
}

// epochTally counts the performed and missed duties of one epoch, by key and by pod.
type epochTally struct {
	*epochRecord
	dutyContext
	proposalTally

	w *Watcher
	// These maps hold each key's duty counts by validator index. The map before has the counts that
	// were last published. The map keys has the new counts, which include this epoch.
	before, keys map[uint64]KeyDuties
	pods         map[Holder]*podTally
	// earlier is the last summary. It is empty if there is none.
	earlier *Summary
	// isConclusive has the slots whose votes are evaluated.
	isConclusive map[uint64]bool
	shared       results.Epoch
}

type podTally struct {
	Group

	// earlier is the group in the last summary.
	earlier Group
	misses  []miss
	reasons map[string]int
	votes   results.VoteCounts
	// unexcused counts the missed attestations for which [isExcused] is false. stopped
	// counts the same misses, but only for keys that are known to have attested in the past.
	unexcused, stopped int64
	// overdue is true if a key that a pod should serve has missed startEpochs epochs in a row.
	overdue bool
}

func (w *Watcher) newEpochTally(view *fsm.View, r *epochRecord) *epochTally {
	w.past.read(view)
	w.past.grants = w.past.grants.Updated(view)
	w.past.forgetBefore(w.clock.StartOf(r.epoch).Add(-SettlingEpochs * w.clock.Epoch()))
	t := &epochTally{
		epochRecord: r,
		dutyContext: dutyContext{view: view, clock: w.clock, past: &w.past, unsigned: w.unsigned.take(r.epoch)},
		w:           w,
		pods:        make(map[Holder]*podTally),
		shared:      results.Epoch{Number: r.epoch, Votes: make(map[uint32][]results.KeyVote)},
	}
	t.earlier = cmp.Or(w.Summary(), &Summary{})
	t.outages = t.earlier.Outages
	if before := w.keys.Load(); before != nil {
		t.before = *before
	}
	t.keys = make(map[uint64]KeyDuties, len(t.before))
	return t
}

// heldSince returns when the key was assigned to its pod. The result settled is true if that was
// before the epoch began, or if no pod holds the key.
func (t *epochTally) heldSince(k *fsmpb.Key) (wallMs int64, settled bool) {
	if k.GetState() != fsmpb.KeyState_KEY_STATE_HELD {
		return 0, true
	}
	a := t.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	wallMs = t.past.grants.SinceWallMs(a.GetPod(), a.GetSinceWallMs())
	return wallMs, wallMs <= t.clock.StartOf(t.epoch).UnixMilli()
}

func (t *epochTally) podOf(k *fsmpb.Key, slot uint64) *podTally {
	h := HolderOf(t.view, k)
	h.Pool = t.past.poolAt(t.view, k, t.clock.TimeOf(slot))
	if _, settled := t.heldSince(k); !settled {
		h = Holder{Pool: h.Pool}
	}
	if t.pods[h] == nil {
		t.pods[h] = &podTally{Group: Group{Holder: h}, earlier: t.earlierGroup(h), reasons: make(map[string]int)}
	}
	return t.pods[h]
}

// count adds the counts of a slot to the totals of the key and of its pod. It returns the pod's
// tally.
func (t *epochTally) count(k *fsmpb.Key, slot uint64, counts Counts) *podTally {
	index := k.GetValidatorIndex()
	d, known := t.keys[index]
	if !known {
		since, _ := t.heldSince(k)
		d = t.carryOver(t.before[index], since)
	}
	d.Counts = d.Plus(counts)
	d.recent = d.recent.withEpoch(t.epoch, counts)
	t.keys[index] = d
	pod := t.podOf(k, slot)
	pod.Counts = pod.Plus(counts)
	return pod
}

func (t *epochTally) addAttestation(k *fsmpb.Key) {
	index := k.GetValidatorIndex()
	slot, due := t.committees.SlotOf(index)
	if !due || t.wasInImportQuarantine(k, slot) {
		return
	}
	if t.included.Has(index) {
		pod := t.count(k, slot, Counts{Attested: 1})
		t.addVote(k, slot, pod)
		return
	}
	pod := t.count(k, slot, Counts{MissedAttestations: 1})
	if _, settled := t.heldSince(k); !settled || t.movedSince(k, slot) {
		return
	}
	before := t.before[index]
	d := t.keys[index]
	d.Why = t.whyMissed(k, slot)
	t.continueStreak(&d, before, pod.earlier.missesOf(index))
	t.keys[index] = d
	pod.reasons[d.Why]++
	if isExcused(d.Why) {
		return
	}
	pod.unexcused++
	// If a key has no pod, its signing history may have been imported, so the history does not show
	// that the key ever signed here. Such a key is idle, but does not count as stopped.
	hasSigned := false
	if d.Why != WhyUnassigned {
		last := t.view.SigningHistory(k.GetPubkey()).GetAttestation()
		hasSigned = len(last.GetSigningRoot()) > 0
	}
	if d.Attested > 0 || hasSigned {
		pod.stopped++
	}
	// A quarantined key does not count as failing, because it is meant to miss epochs.
	if k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING {
		pod.misses = append(pod.misses, miss{
			key: k, epochs: d.blamedInRow, isStartKnown: d.isStartKnown,
			wasNotSigned: isNotSigned(d.Why) || isNotSigned(before.Why), isFrequent: d.missesOften(),
		})
	}
	pod.overdue = pod.overdue || d.unexcusedMisses >= startEpochs
}

// addSyncMessages counts the sync committee messages of the given keys. For every block, each
// committee seat of a key counts as one message, either included or missed. A block contains the
// messages that were signed in the previous slot.
func (t *epochTally) addSyncMessages(keys map[uint64]*fsmpb.Key) {
	// unexcused counts only the slots for which the key has no excuse.
	unexcused := make(map[*fsmpb.Key]Counts)
	hasOthers := slices.ContainsFunc(t.syncSeats, func(index beaconapi.Number) bool {
		return keys[uint64(index)] == nil
	})
	for _, b := range t.blocks {
		if 8*len(b.SyncBits) != len(t.syncSeats) {
			continue
		}
		chainLacksAll := hasOthers && b.SyncBits.Count() == 0
		for seat := range uint64(len(t.syncSeats)) {
			k := keys[uint64(t.syncSeats[seat])]
			if k == nil || t.wasInImportQuarantine(k, b.Slot-1) {
				continue
			}
			counts := Counts{SyncMessages: 1}
			if !b.SyncBits.Has(seat) {
				counts = Counts{MissedSyncMessages: 1}
			}
			t.count(k, b.Slot-1, counts)
			if !chainLacksAll && !t.movedSince(k, b.Slot-1) && t.excuse(k, b.Slot-1) == "" {
				unexcused[k] = unexcused[k].Plus(counts)
			}
		}
	}
	t.evaluateSync(unexcused)
}

// evaluateSync marks the keys that missed most of the sync committee messages for which they had no
// excuse.
func (t *epochTally) evaluateSync(unexcused map[*fsmpb.Key]Counts) {
	for k, n := range unexcused {
		if n.SyncMessages > 0 {
			t.shared.Synced = append(t.shared.Synced, validator.PublicKey(k.GetPubkey()))
		}
		_, settled := t.heldSince(k)
		heldLongEnough := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && settled
		served := k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED || heldLongEnough
		// A free key of an active validator is already reported for its missed attestations. An
		// exited validator has no attestations to miss, so its free key is reported here.
		abandoned := k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && fsm.HasExited(k)
		reported := served || abandoned
		if reported && n.MissedSyncMessages > max(missedDutyThreshold, n.SyncMessages) {
			pod := t.podOf(k, t.committees.FirstSlot)
			pod.FailingSync++
			pod.FailingSyncKey = max(pod.FailingSyncKey, validator.PublicKey(k.GetPubkey()).String())
		}
	}
}

// groups returns the figures of the pools and of the pods, each with the worst first.
func (t *epochTally) groups() (pools, pods []Group) {
	byPool := make(map[string]*podTally)
	for _, p := range t.pods {
		for _, why := range slices.Sorted(maps.Keys(p.reasons)) {
			if p.reasons[why] > p.reasons[p.Why] {
				p.Why = why
			}
		}
		t.findFailing(p)
		pods = append(pods, p.Group)
		if byPool[p.Pool] == nil {
			byPool[p.Pool] = &podTally{Group: Group{Holder: Holder{Pool: p.Pool}}}
		}
		pool := byPool[p.Pool]
		pool.Counts = pool.Plus(p.Counts)
		pool.Failing += p.Failing
		pool.FailingSync += p.FailingSync
		pool.unexcused += p.unexcused
		pool.stopped += p.stopped
		pool.overdue = pool.overdue || p.overdue
	}
	for _, pool := range byPool {
		stillStopped := pool.unexcused > 0 && t.w.hasStopped(pool.Pool)
		pool.Stopped = pool.Attested == 0 && (pool.stopped > missedDutyThreshold || pool.overdue || stillStopped)
		pools = append(pools, pool.Group)
	}
	slices.SortFunc(pods, worstFirst)
	slices.SortFunc(pools, worstFirst)
	return pools, pods
}

// hasStopped reports whether the last summary says that the whole pool has stopped attesting. This
// preserves that status across a leader change. A new leader cannot always tell by itself that the
// keys used to attest, because pods that sign with local keystores add nothing to the signing
// history.
func (w *Watcher) hasStopped(pool string) bool {
	s := w.Summary()
	return s != nil && slices.ContainsFunc(s.Pools, func(g Group) bool { return g.Pool == pool && g.Stopped })
}

func worstFirst(a, b Group) int {
	return cmp.Or(
		cmp.Compare(b.Failing, a.Failing), cmp.Compare(b.FailingSync, a.FailingSync),
		cmp.Compare(b.MissedProposals, a.MissedProposals),
		cmp.Compare(b.WrongVotes.Epochs, a.WrongVotes.Epochs), cmp.Compare(b.MissedAttestations, a.MissedAttestations),
		cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod),
	)
}

func (t *epochTally) publish() {
	w := t.w
	// Storing &t.keys instead would keep the whole tally from being garbage collected.
	keys := t.keys
	w.keys.Store(&keys)
	pools, pods := t.groups()
	defer w.metrics.epoch.WithLabelValues().Set(float64(t.epoch))
	// Keep the summary if an earlier leader has counted this epoch. That leader had more data, such
	// as the preceding epoch.
	if t.epoch <= w.countedEpoch {
		return
	}
	w.metrics.count(pods, time.Now())
	w.countedEpoch = t.epoch
	w.update(func(s *Summary) {
		s.Epoch = t.epoch
		s.Began = w.clock.StartOf(t.epoch).UTC()
		s.Ended = w.clock.StartOf(t.epoch + 1).UTC()
		s.Pods = slices.Clone(pods[:min(len(pods), maxPods)])
		s.Pools = pools[:min(len(pools), maxPods)]
		s.Validators = t.committees.Active
		s.Streaks = t.streaksAfter(s.Streaks)
		s.addToDay(s.Began, pools, &t.proposalTally)
	})
}
