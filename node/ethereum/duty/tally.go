package duty

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// ChanceMisses is a noise threshold: up to this many missed duties in one epoch can be bad luck
	// rather than a fault.
	ChanceMisses = 3
	// startEpochs is the number of missed epochs in a row that a validator client's startup can no
	// longer explain, even with a doppelganger check.
	startEpochs = 4
)

// Totals is what a [Tally] makes of one epoch, and needs for the next.
type Totals struct {
	Epoch uint64
	// Pools and Pods have the worst first.
	Pools, Pods []Group
	// Keys is keyed by validator index. WrongVotes has the pods and pools whose latest votes were
	// mostly wrong. A new leader begins without either.
	Keys       map[uint64]KeyDuties
	WrongVotes map[Holder]results.VoteStreak
	// Synced has the keys with a sync committee message on the chain.
	Synced []validator.PublicKey
}

// Tally counts the duties that the chain saw in one epoch, by key and by pod.
type Tally struct {
	Review

	earlier Totals
	// keys has the new counts of each key, which include this epoch.
	keys map[uint64]KeyDuties
	pods map[Holder]*podTally
	// sync counts the sync committee messages of the slots for which a key has no excuse.
	sync map[*fsmpb.Key]Counts
}

type podTally struct {
	Group

	// earlier is the group in the last totals.
	earlier Group
	misses  []miss
	reasons map[string]int
	votes   results.VoteCounts
	// unexcused counts the missed attestations for which [IsExcuse] is false. stopped counts the
	// same misses, but only for keys that are known to have attested in the past.
	unexcused, stopped int64
	// overdue is true if a key that a pod should serve has missed startEpochs epochs in a row.
	overdue bool
	// outsideSet has the keys that had no duty in this epoch, but in an earlier one with this holder.
	outsideSet []*fsmpb.Key
}

// NewTally continues earlier totals, which can be zero.
func NewTally(r Review, earlier Totals) *Tally {
	return &Tally{
		Review: r, earlier: earlier, keys: make(map[uint64]KeyDuties, len(earlier.Keys)),
		pods: make(map[Holder]*podTally), sync: make(map[*fsmpb.Key]Counts),
	}
}

// heldSince returns when the key was assigned to its pod. The result settled is true if that was
// before the epoch began, or if no pod holds the key.
func (t *Tally) heldSince(k *fsmpb.Key) (since time.Time, settled bool) {
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		since = t.Past.grantedAt(t.View.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName()))
	}
	return since, !since.After(t.Clock.StartOf(t.Epoch))
}

func (t *Tally) podOf(k *fsmpb.Key, slot uint64) *podTally {
	h := HolderOf(t.View, k)
	h.Pool = t.Past.poolAt(t.View, k, t.Clock.TimeOf(slot))
	if _, settled := t.heldSince(k); !settled {
		h = Holder{Pool: h.Pool}
	}
	if t.pods[h] == nil {
		t.pods[h] = &podTally{Group: Group{Holder: h}, earlier: groupOf(t.earlier.Pods, h), reasons: map[string]int{}}
	}
	return t.pods[h]
}

// Count adds duties of a slot to the totals of the key and of its holder, whom it returns.
func (t *Tally) Count(k *fsmpb.Key, slot uint64, counts Counts) Holder {
	index := k.GetValidatorIndex()
	d, known := t.keys[index]
	if !known {
		since, _ := t.heldSince(k)
		d = t.carryOver(t.earlier.Keys[index], since.UnixMilli())
	}
	if counts.Attested+counts.MissedAttestations > 0 {
		d.dutyEpoch = t.Epoch
	}
	d.Counts = d.Plus(counts)
	d.Recent = d.Recent.withEpoch(t.Epoch, counts)
	t.keys[index] = d
	pod := t.podOf(k, slot)
	pod.Counts = pod.Plus(counts)
	return pod.Holder
}

// AddVote says whether an attestation that was counted for the holder was right.
func (t *Tally) AddVote(h Holder, vote results.Vote) { t.pods[h].votes.Add(vote) }

// AddMiss counts an attestation that the chain lacks, and finds its reason.
func (t *Tally) AddMiss(k *fsmpb.Key, slot uint64) {
	pod := t.pods[t.Count(k, slot, Counts{MissedAttestations: 1})]
	if _, settled := t.heldSince(k); !settled || t.movedSince(k, slot) {
		return
	}
	index := k.GetValidatorIndex()
	before := t.earlier.Keys[index]
	d := t.keys[index]
	d.Why = t.whyMissed(k, slot)
	t.continueStreak(&d, before, pod.earlier.missesOf(index))
	t.keys[index] = d
	pod.reasons[d.Why]++
	if IsExcuse(d.Why) {
		return
	}
	pod.unexcused++
	// If a key has no pod, its signing history may have been imported, so the history does not show
	// that the key ever signed here. Such a key is idle, but does not count as stopped.
	if d.Attested > 0 || (d.Why != WhyUnassigned && AttestedSince(t.View, k.GetPubkey(), 0)) {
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

// AddSyncMessage counts the sync committee message of a slot. chainLacksAll means that the block
// has no message of any other validator either.
func (t *Tally) AddSyncMessage(k *fsmpb.Key, slot uint64, isIncluded, chainLacksAll bool) {
	counts := Counts{MissedSyncMessages: 1}
	if isIncluded {
		counts = Counts{SyncMessages: 1}
	}
	t.Count(k, slot, counts)
	if !chainLacksAll && !t.movedSince(k, slot) && Expect(t.situationIn(k, slot)).Excuse == "" {
		t.sync[k] = t.sync[k].Plus(counts)
	}
}

// Totals ends the tally.
func (t *Tally) Totals() Totals {
	totals := Totals{Epoch: t.Epoch, Keys: t.keys, Synced: t.evaluateSync(), WrongVotes: t.evaluateVotes()}
	byPool := make(map[string]*podTally)
	works := make(map[string]bool)
	for _, p := range t.pods {
		t.addEarlierDuties(p)
		for _, why := range slices.Sorted(maps.Keys(p.reasons)) {
			if p.reasons[why] > p.reasons[p.Why] {
				p.Why = why
			}
		}
		t.findFailing(p)
		totals.Pods = append(totals.Pods, p.Group)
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
		works[p.Pool] = works[p.Pool] || p.HasWorkingKeys()
	}
	for _, pool := range byPool {
		// A new leader cannot always tell by itself that the keys used to attest, because pods with
		// keystores add nothing to the signing history.
		stillStopped := pool.unexcused > 0 && groupOf(t.earlier.Pools, pool.Holder).Stopped
		pool.Stopped = !works[pool.Pool] && (pool.stopped > ChanceMisses || pool.overdue || stillStopped)
		totals.Pools = append(totals.Pools, pool.Group)
	}
	slices.SortFunc(totals.Pods, worstFirst)
	slices.SortFunc(totals.Pools, worstFirst)
	return totals
}

// evaluateSync marks the keys that missed most of the sync committee messages for which they had no
// excuse.
func (t *Tally) evaluateSync() (synced []validator.PublicKey) {
	for k, n := range t.sync {
		if n.SyncMessages > 0 {
			synced = append(synced, validator.PublicKey(k.GetPubkey()))
		}
		_, settled := t.heldSince(k)
		heldLongEnough := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && settled
		served := k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED || heldLongEnough
		// A free key of an active validator is already reported for its missed attestations. An
		// exited validator has no attestations to miss, so its free key is reported here.
		abandoned := k.GetState() == fsmpb.KeyState_KEY_STATE_FREE && fsm.HasExited(k)
		if (served || abandoned) && n.MissedSyncMessages > max(ChanceMisses, n.SyncMessages) {
			pod := t.podOf(k, t.Epoch*t.Clock.PerEpoch)
			pod.FailingSync++
			pod.FailingSyncKey = max(pod.FailingSyncKey, validator.PublicKey(k.GetPubkey()).String())
		}
	}
	return synced
}

// evaluateVotes continues the streaks of wrong votes, and marks the pods and pools whose streak is
// long enough to count as a fault.
func (t *Tally) evaluateVotes() map[Holder]results.VoteStreak {
	streaks := make(map[Holder]results.VoteStreak)
	for holder, pod := range t.pods {
		streak := t.earlier.WrongVotes[holder]
		streak.AddEpoch(pod.votes)
		if streak.Epochs > 0 {
			streaks[holder] = streak
		}
		if streak.IsFault() {
			pod.WrongVotes = streak
		}
	}
	return streaks
}

func worstFirst(a, b Group) int {
	return cmp.Or(
		cmp.Compare(b.Failing, a.Failing), cmp.Compare(b.FailingSync, a.FailingSync),
		cmp.Compare(b.MissedProposals, a.MissedProposals),
		cmp.Compare(b.WrongVotes.Epochs, a.WrongVotes.Epochs), cmp.Compare(b.MissedAttestations, a.MissedAttestations),
		cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod),
	)
}
