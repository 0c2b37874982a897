package beacon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Watcher is a controller that reads once per epoch what the chain recorded of the cluster's validators. Duties stay
// in its memory; only findings about keys that may run elsewhere are proposed.
type Watcher struct {
	nodes   *nodes
	clock   slotClock
	log     *slog.Logger
	metrics *dutyMetrics
	summary atomic.Pointer[Summary]
	keys    atomic.Pointer[map[uint64]KeyDuties] // by validator index; nil outside a session

	progress
}

// progress lasts for one leadership session.
type progress struct {
	// The present epoch at the last success of each task.
	noted, checked, planned uint64
	// judged is the last epoch whose duties were read; counted the last that is in the totals, also of an earlier leader.
	judged, counted uint64
	// unsigned has, by epoch, the indexes for which the remote signer had signed no attestation at its end.
	unsigned map[uint64]map[uint64]bool
	// proposers are by epoch, as read during that epoch: not every beacon node tells them later.
	proposers map[uint64][]proposerDuty
	// quiet has the last epoch without activity of keys that wait for the chain.
	quiet map[proofOf]uint64
}

// NewWatcher needs the chain's clock. Errors wrap ErrConfig or are about metrics.
func NewWatcher(cfg Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64) (*Watcher, error) {
	n, err := newNodes(cfg)
	if err != nil {
		return nil, err
	}
	w := &Watcher{nodes: n, clock: slotClock{genesis, slot, slotsPerEpoch}, log: n.cfg.Logger}
	w.metrics, err = newDutyMetrics(n.cfg.Metrics)
	return w, err
}

// Run watches until ctx ends, and returns nil. It continues the totals of an earlier leader's summary, which may be nil.
func (w *Watcher) Run(ctx context.Context, s Session, earlier *Summary) error {
	defer w.metrics.reset()
	defer w.keys.Store(nil)
	defer w.nodes.cfg.HTTP.CloseIdleConnections()
	w.begin(earlier)
	for {
		slots := uint64(1)
		if w.step(ctx, s, time.Now()) != nil {
			slots = max(1, w.clock.perEpoch/attemptsPerEpoch)
		}
		next := w.clock.slotAt(time.Now())
		next = min(next+slots, (next/w.clock.perEpoch+1)*w.clock.perEpoch)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(w.clock.timeOf(next))):
		}
	}
}

const attemptsPerEpoch = 8

func (k slotClock) timeOf(slot uint64) time.Time {
	return k.genesis.Add(time.Duration(slot) * k.slot) //nolint:gosec // near the present
}

func (k slotClock) startOf(epoch uint64) time.Time { return k.timeOf(epoch * k.perEpoch) }

func (w *Watcher) begin(earlier *Summary) {
	w.progress = progress{unsigned: make(map[uint64]map[uint64]bool), proposers: make(map[uint64][]proposerDuty)}
	if earlier != nil {
		w.counted = earlier.Epoch
		w.summary.Store(earlier)
	}
}

// step does what is left to do in the present epoch. It waits for the second slot, when the epoch has a block.
func (w *Watcher) step(ctx context.Context, s Session, now time.Time) error {
	slot := w.clock.slotAt(now)
	epoch := slot / w.clock.perEpoch
	first := slot%w.clock.perEpoch == 0
	if epoch <= rewardsDelay {
		return nil
	}
	if first && w.noted < epoch {
		w.noted = epoch
		w.noteUnsigned(s.View(), epoch-1)
	}
	if first && w.clock.perEpoch > 1 || min(w.checked, w.planned, w.judged+rewardsDelay) >= epoch {
		return nil
	}
	reached := false
	_, err := askSynced(ctx, w.nodes, func(c *client, head uint64) (none struct{}, err error) {
		reached = true
		if head < epoch*w.clock.perEpoch {
			return none, fmt.Errorf("%w: it has no block of epoch %d", errSyncing, epoch)
		}
		if head > slot+w.clock.perEpoch {
			return none, fmt.Errorf("beacon node %s is at slot %d, the leader's clock at %d: correct the clock", c.url, head, slot)
		}
		return none, errors.Join(w.checkQuarantines(ctx, c, s, epoch), w.plan(ctx, c, s.View(), epoch), w.judge(ctx, c, s, epoch))
	})
	if reached && ctx.Err() == nil { // [Controller.Watch] reports a beacon node that cannot be used at all
		w.noteProblem(err)
	}
	return err
}

func (w *Watcher) noteProblem(err error) {
	problem := ""
	if err != nil {
		problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	w.update(func(s *Summary) {
		if problem != "" && s.Problem == "" {
			w.log.Warn("cannot read duties from the beacon chain", "reason", problem)
		}
		s.Problem = problem
	})
}

// update publishes a changed copy of the summary. Lists must be replaced, not changed.
func (w *Watcher) update(change func(*Summary)) {
	next := Summary{}
	if last := w.summary.Load(); last != nil {
		next = *last
	}
	change(&next)
	next.At = time.Now().UTC()
	w.summary.Store(&next)
}

// Summary returns what this node learned when it last led, nil if it never did. Callers must not change it.
func (w *Watcher) Summary() *Summary { return w.summary.Load() }

// Key returns the duties of a validator since this node leads.
func (w *Watcher) Key(index uint64) (d KeyDuties, known bool) {
	if keys := w.keys.Load(); keys != nil {
		d, known = (*keys)[index]
	}
	if s := w.Summary(); known && s != nil {
		if i := slices.IndexFunc(s.Upcoming, func(p Proposal) bool { return p.Index == index && time.Until(p.At) > 0 }); i >= 0 {
			d.NextProposal = s.Upcoming[i].At
		}
	}
	return d, known
}

// inUse returns the keys of active validators by index, except those that have not moved in yet.
func inUse(view *fsm.View) map[uint64]*fsmpb.Key {
	keys := make(map[uint64]*fsmpb.Key)
	for k := range view.Keys(nil) {
		if isActive(k) && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED && !fsm.IsQuarantinedSinceImport(k) {
			keys[k.GetValidatorIndex()] = k
		}
	}
	return keys
}

func isActive(k *fsmpb.Key) bool { return strings.HasPrefix(k.GetValidatorStatus(), "active_") }

// noteUnsigned must run just after the epoch, because a history has only the last attestation.
func (w *Watcher) noteUnsigned(view *fsm.View, epoch uint64) {
	unsigned := make(map[uint64]bool)
	for k := range view.Keys(nil) {
		if !isActive(k) {
			continue
		}
		if last := view.SigningHistory(k.GetPubkey()).GetAttestation(); last.GetTarget() < epoch || len(last.GetSigningRoot()) == 0 {
			unsigned[k.GetValidatorIndex()] = true
		}
	}
	w.unsigned[epoch] = unsigned
	maps.DeleteFunc(w.unsigned, func(e uint64, _ map[uint64]bool) bool { return e+rewardsDelay+1 < epoch })
}

// plan reads the proposals of this epoch and the next.
func (w *Watcher) plan(ctx context.Context, c *client, view *fsm.View, epoch uint64) (err error) {
	if w.planned >= epoch {
		return nil
	}
	keys := inUse(view)
	upcoming := []Proposal(nil)
	if len(keys) > 0 {
		present, err := c.proposers(ctx, epoch)
		if err != nil {
			return err
		}
		w.proposers[epoch] = present
		next, _ := c.proposers(ctx, epoch+1) // optional before Fulu
		for _, d := range slices.Concat(present, next) {
			if k := keys[uint64(d.Index)]; k != nil && len(upcoming) < maxProposals {
				upcoming = append(upcoming, w.proposal(k, holderOf(view, k), uint64(d.Slot)))
			}
		}
	}
	maps.DeleteFunc(w.proposers, func(e uint64, _ []proposerDuty) bool { return e+rewardsDelay+1 < epoch })
	w.planned = epoch
	w.update(func(s *Summary) { s.Upcoming = upcoming })
	return nil
}
