package beacon

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// rewardsDelay is in epochs: an attestation can be included until the end of the next one.
	rewardsDelay = 2
	// These bound a [Summary].
	maxPods      = 200
	maxProposals = 64
	// fewKeys can all miss an attestation by chance.
	fewKeys = 3
)

// Why an attestation was missed. Nothing is known about pods with keystores.
const (
	WhyUnassigned = "unassigned"
	WhyPaused     = "paused"
	WhyNotSigned  = "not-signed"
	WhyLate       = "late"
)

// Counts are duties as the chain recorded them.
type Counts struct {
	Attested           int64 `json:"attested,omitempty"`
	MissedAttestations int64 `json:"missedAttestations,omitempty"`
	MissedProposals    int64 `json:"missedProposals,omitempty"`
	Proposed           int64 `json:"proposed,omitempty"`
}

// Plus returns the sum.
func (c Counts) Plus(d Counts) Counts {
	return Counts{
		c.Attested + d.Attested, c.MissedAttestations + d.MissedAttestations, c.MissedProposals + d.MissedProposals, c.Proposed + d.Proposed,
	}
}

// Holder has no pod for shared keys, and for those that none held for the whole epoch.
type Holder struct {
	Pool      string `json:"pool"`
	Namespace string `json:"namespace,omitempty"`
	Pod       string `json:"pod,omitempty"`
}

// Group has the duties of a pod or a pool in one epoch.
type Group struct {
	Holder
	Counts

	// Failing counts the keys that missed this epoch and the one before, or all if too many missed it for chance.
	Failing int64 `json:"failing,omitempty"`
	// Why is the most frequent reason of missed attestations.
	Why string `json:"why,omitempty"`
}

// KeyDuties are those of one validator.
type KeyDuties struct {
	Counts

	// Epoch is the last one that was read; MissedInRow counts back from it.
	Epoch       uint64
	MissedInRow int64
	Why         string
	// NextProposal is zero if none is known.
	NextProposal time.Time
	// since is that of the allocation: another pod does not inherit MissedInRow.
	since int64
}

// Proposal is a block that a validator has or had to propose.
type Proposal struct {
	Holder

	Slot   uint64    `json:"slot"`
	At     time.Time `json:"at"`
	Pubkey string    `json:"pubkey"`
	Index  uint64    `json:"index"`
}

// Hour sums up the epochs that began in it.
type Hour struct {
	Counts

	Start time.Time `json:"start"`
}

// Summary is what the chain saw, in bounded size. Members of different versions exchange it.
type Summary struct {
	// At is the time of the last change.
	At time.Time `json:"at"`
	// Epoch is the last one that was read, 0 if none was. Pools, Pods and Elsewhere are about it.
	Epoch uint64    `json:"epoch"`
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
	Pools []Group   `json:"pools,omitempty"`
	// Pods has the worst first.
	Pods []Group `json:"pods,omitempty"`
	// ElsewhereByPool counts the keys that signed outside the cluster, for each pool in which they were too many to be paused.
	// Elsewhere is their sum, which is all that members of older versions report and read.
	ElsewhereByPool map[string]int `json:"elsewhereByPool,omitempty"`
	Elsewhere       int            `json:"elsewhere,omitempty"`
	// Hours and Missed cover a day, oldest first.
	Hours    []Hour     `json:"hours,omitempty"`
	Missed   []Proposal `json:"missed,omitempty"`
	Upcoming []Proposal `json:"upcoming,omitempty"`
	// Problem is why the last attempt failed although a beacon node was usable.
	Problem string `json:"problem,omitempty"`
}

func holderOf(view *fsm.View, k *fsmpb.Key) Holder {
	h := Holder{Pool: view.PoolOf(k)}
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		h.Namespace = k.GetHolder().GetNamespace()
		h.Pod = k.GetHolder().GetName()
	}
	return h
}

func (w *Watcher) proposal(k *fsmpb.Key, h Holder, slot uint64) Proposal {
	return Proposal{
		Holder: h, Slot: slot, At: w.clock.timeOf(slot).UTC(), Pubkey: validator.PublicKey(k.GetPubkey()).String(), Index: k.GetValidatorIndex(),
	}
}

// judge reads the newest epoch that has rewards. A new leader also reads the one before, to know who missed both.
func (w *Watcher) judge(ctx context.Context, c *client, s Session, present uint64) error {
	last := present - rewardsDelay
	for epoch := max(w.judged+1, last-1); epoch <= last; epoch++ {
		err := w.judgeEpoch(ctx, c, s, epoch)
		if err != nil && (epoch == last || !isUnsupported(err)) { // the older state may be pruned
			return fmt.Errorf("duties of epoch %d: %w", epoch, err)
		}
		w.judged = epoch
	}
	return nil
}

// block is a proposal that was due.
type block struct {
	slot uint64
	made bool
}

func (w *Watcher) judgeEpoch(ctx context.Context, c *client, s Session, epoch uint64) error {
	view := s.View()
	keys := inUse(view)
	outcomes, err := c.attestations(ctx, epoch, slices.Sorted(maps.Keys(keys)))
	if err != nil {
		return err
	}
	blocks, err := w.blocks(ctx, c, epoch, keys)
	if err != nil {
		return err
	}
	t := &tally{w: w, view: view, epoch: epoch, keys: make(map[uint64]KeyDuties, len(keys)), pods: make(map[Holder]*podTally)}
	if before := w.keys.Load(); before != nil {
		t.before = *before
	}
	byPool := make(map[string]findings)
	for index, k := range keys {
		t.add(k, outcomes[index], blocks[index])
		if f := w.signedElsewhere(view, k, epoch, outcomes[index], blocks[index]); f != nil {
			byPool[view.PoolOf(k)] = append(byPool[view.PoolOf(k)], f)
		}
	}
	var active findings
	elsewhere := make(map[string]int)
	for pool, found := range byPool {
		if len(found) <= maxPausedAtOnce {
			active = append(active, found...)
			continue
		}
		w.log.Error("many keys seem to run elsewhere: none paused", "pool", pool, "keys", len(found), "epoch", epoch)
		elsewhere[pool] = len(found)
	}
	if err := w.report(ctx, s, epoch, active, nil); err != nil {
		return err
	}
	t.publish(elsewhere)
	return nil
}

// blocks returns the proposals of the keys by index.
func (w *Watcher) blocks(ctx context.Context, c *client, epoch uint64, keys map[uint64]*fsmpb.Key) (_ map[uint64][]block, err error) {
	duties, known := w.proposers[epoch]
	if !known && len(keys) > 0 {
		duties, err = c.proposers(ctx, epoch)
		if err != nil && !isUnsupported(err) && !rejectsKeys(err) {
			return nil, err
		}
	}
	blocks := make(map[uint64][]block)
	for _, d := range duties[:min(uint64(len(duties)), w.clock.perEpoch)] {
		index := uint64(d.Index)
		slot := uint64(d.Slot)
		if keys[index] == nil || slot/w.clock.perEpoch != epoch {
			continue
		}
		proposer, exists, err := c.blockOf(ctx, slot)
		if err != nil {
			return nil, err
		}
		if !exists || proposer == index { // else a reorg gave the slot to another validator
			blocks[index] = append(blocks[index], block{slot, exists})
		}
	}
	return blocks, nil
}

// tally sums up one epoch.
type tally struct {
	w     *Watcher
	view  *fsm.View
	epoch uint64
	// By validator index.
	before, keys map[uint64]KeyDuties
	pods         map[Holder]*podTally
	missed       []Proposal
}

type podTally struct {
	Group

	reasons map[string]int
}

func (t *tally) add(k *fsmpb.Key, o outcome, blocks []block) {
	h := holderOf(t.view, k)
	counts := Counts{}
	a := t.view.Allocation(h.Namespace, h.Pod)
	settled := a.GetSinceWallMs() <= t.w.clock.startOf(t.epoch).UnixMilli()
	if !settled {
		h.Namespace = ""
		h.Pod = ""
	}
	d := t.before[k.GetValidatorIndex()]
	if d.Epoch+1 != t.epoch || d.since != a.GetSinceWallMs() || o != missed || !settled {
		d.MissedInRow = 0
	}
	d.Epoch = t.epoch
	d.since = a.GetSinceWallMs()
	d.Why = ""
	switch {
	case o == included, o == unclear:
		counts.Attested++
	case o == missed && settled:
		d.Why = t.why(k, a)
		d.MissedInRow++
		fallthrough
	case o == missed:
		counts.MissedAttestations++
	}
	for _, b := range blocks {
		if b.made {
			counts.Proposed++
		} else {
			counts.MissedProposals++
			t.missed = append(t.missed, t.w.proposal(k, h, b.slot))
		}
	}
	d.Counts = d.Plus(counts)
	t.keys[k.GetValidatorIndex()] = d

	pod := t.pods[h]
	if pod == nil {
		pod = &podTally{Group{Holder: h}, make(map[string]int)}
		t.pods[h] = pod
	}
	pod.Counts = pod.Plus(counts)
	if d.MissedInRow > 0 {
		pod.reasons[d.Why]++
	}
	if d.MissedInRow > 1 && k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING { // a quarantine is meant to miss epochs
		pod.Failing++
	}
}

func (t *tally) why(k *fsmpb.Key, a *fsmpb.Allocation) string {
	switch {
	case t.view.IsWithSigner(k):
	case a == nil:
		return WhyUnassigned
	default:
		return ""
	}
	last := t.view.SigningHistory(k.GetPubkey()).GetAttestation()
	unsigned, noted := t.w.unsigned[t.epoch]
	switch pause := t.view.PauseOf(a.GetPod(), k); {
	case last.GetTarget() == t.epoch && len(last.GetSigningRoot()) > 0, noted && !unsigned[k.GetValidatorIndex()]:
		return WhyLate
	case pause != nil && pause.GetWallMs() < t.w.clock.startOf(t.epoch+1).UnixMilli():
		return WhyPaused
	case noted, last.GetTarget() <= t.epoch:
		return WhyNotSigned
	}
	return ""
}

func (t *tally) groups() (pools, pods []Group) {
	byPool := make(map[string]Group)
	for _, p := range t.pods {
		for _, why := range slices.Sorted(maps.Keys(p.reasons)) {
			if p.reasons[why] > p.reasons[p.Why] {
				p.Why = why
			}
		}
		if p.Pod != "" && p.Attested == 0 && (p.MissedAttestations > fewKeys || p.Why == WhyNotSigned) {
			p.Failing = p.MissedAttestations
		}
		pods = append(pods, p.Group)
		pool := byPool[p.Pool]
		byPool[p.Pool] = Group{Holder: Holder{Pool: p.Pool}, Counts: pool.Plus(p.Counts), Failing: pool.Failing + p.Failing}
	}
	worst := func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Failing, a.Failing), cmp.Compare(b.MissedProposals, a.MissedProposals),
			cmp.Compare(b.MissedAttestations, a.MissedAttestations),
			cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod))
	}
	slices.SortFunc(pods, worst)
	return slices.SortedFunc(maps.Values(byPool), worst), pods
}

func (t *tally) publish(elsewhere map[string]int) {
	w := t.w
	w.keys.Store(&t.keys)
	pools, pods := t.groups()
	fresh := t.epoch > w.counted
	w.metrics.count(t.epoch, pods, fresh)
	if t.epoch < w.counted {
		return
	}
	w.counted = t.epoch
	w.update(func(s *Summary) {
		s.Epoch = t.epoch
		s.Began = w.clock.startOf(t.epoch).UTC()
		s.Ended = w.clock.startOf(t.epoch + 1).UTC()
		s.ElsewhereByPool = elsewhere
		s.Elsewhere = 0
		for _, n := range elsewhere {
			s.Elsewhere += n
		}
		s.Pods = slices.Clone(pods[:min(len(pods), maxPods)])
		s.Pools = pools[:min(len(pools), maxPods)]
		if fresh {
			t.addToDay(s, pools)
		}
	})
}

func (t *tally) addToDay(s *Summary, pools []Group) {
	hour := t.w.clock.startOf(t.epoch).UTC().Truncate(time.Hour)
	old := func(at time.Time) bool { return hour.Sub(at) >= 24*time.Hour }
	s.Hours = slices.DeleteFunc(slices.Clone(s.Hours), func(h Hour) bool { return old(h.Start) })
	if len(s.Hours) == 0 || !s.Hours[len(s.Hours)-1].Start.Equal(hour) {
		s.Hours = append(s.Hours, Hour{Start: hour})
	}
	for _, p := range pools {
		last := &s.Hours[len(s.Hours)-1]
		last.Counts = last.Plus(p.Counts)
	}
	slices.SortFunc(t.missed, func(a, b Proposal) int { return cmp.Compare(a.Slot, b.Slot) })
	s.Missed = slices.DeleteFunc(slices.Concat(s.Missed, t.missed), func(p Proposal) bool { return old(p.At) })
	s.Missed = s.Missed[max(0, len(s.Missed)-maxProposals):]
}
