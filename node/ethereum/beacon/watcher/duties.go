package watcher

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (w *Watcher) proposal(k *fsmpb.Key, h duty.Holder, slot uint64) Proposal {
	return Proposal{
		Holder: h,
		Slot:   slot,
		At:     w.clock.TimeOf(slot).UTC(),
		Pubkey: validator.PublicKey(k.GetPubkey()).String(),
		Index:  k.GetValidatorIndex(),
	}
}

// evaluate evaluates a finished epoch. It pauses the keys that signed outside the cluster, adds
// what the chain saw of each key to the record of duties, and publishes the totals.
func (w *Watcher) evaluate(ctx context.Context, c *beaconapi.Client, s keystate.Session, r *epochRecord) error {
	view := s.View()
	keys := keysByValidatorIndex(view)
	if err := w.pauseKeysActiveElsewhere(ctx, s, keys, r); err != nil {
		return err
	}
	t := w.newEpochTally(view, r, keys)
	for _, k := range keys {
		t.addAttestation(k)
	}
	t.addSyncMessages(keys)
	t.addProposals(ctx, c, keys)
	totals := t.Totals()
	if w.record != nil {
		w.record(
			&results.Epoch{Number: r.epoch, Votes: t.sharedVotes, Synced: totals.Synced, Proposals: t.outcomes(keys)},
		)
	}
	t.publish(totals)
	return nil
}

// epochTally passes what the chain saw in one epoch to a [duty.Tally].
type epochTally struct {
	*duty.Tally
	*epochRecord
	proposalTally

	w *Watcher
	// isConclusive has the slots whose votes are evaluated.
	isConclusive map[uint64]bool
	// sharedVotes has the votes of shared keys, by their pool.
	sharedVotes map[uint32][]results.KeyVote
}

func (w *Watcher) newEpochTally(view *fsm.View, r *epochRecord, keys map[uint64]*fsmpb.Key) *epochTally {
	w.past.Follow(view, w.clock.TimeOf(w.chain.tip().Slot), w.clock.Epoch())
	s := cmp.Or(w.Summary(), &Summary{})
	review := duty.Review{
		View: view, Clock: w.clock, Epoch: r.epoch, Past: w.past, Ledger: w.ledger,
		Outages: s.Outages, Voteless: r.votelessSlots(keys),
	}
	earlier := duty.Totals{Epoch: s.Epoch, Pools: s.Pools, Pods: s.Pods, WrongVotes: w.wrongVotes}
	if before := w.keys.Load(); before != nil {
		earlier.Keys = *before
	}
	return &epochTally{
		Tally: duty.NewTally(review, earlier), epochRecord: r, w: w,
		isConclusive: r.conclusiveSlots(keys), sharedVotes: make(map[uint32][]results.KeyVote),
	}
}

func (t *epochTally) addAttestation(k *fsmpb.Key) {
	switch slot, due := t.committees.SlotOf(k.GetValidatorIndex()); {
	case !due && t.w.chain.isOfIzar(t.epoch):
		t.AddOutsideSet(k)
	case !due, !t.IsOurs(k, slot):
	case t.included.Has(k.GetValidatorIndex()):
		t.addVote(k, slot, t.Count(k, slot, duty.Counts{Attested: 1}))
	case t.w.chain.isCutOffByIzar(slot):
	default:
		t.AddMiss(k, slot)
	}
}

// addSyncMessages counts the sync committee messages of the given keys. For every block, each
// committee seat of a key counts as one message, either included or missed. A block contains the
// messages that were signed in the previous slot.
func (t *epochTally) addSyncMessages(keys map[uint64]*fsmpb.Key) {
	hasOthers := slices.ContainsFunc(t.syncSeats, func(index beaconapi.Number) bool {
		return keys[uint64(index)] == nil
	})
	for _, b := range t.blocks {
		if 8*len(b.SyncBits) != len(t.syncSeats) {
			continue
		}
		chainLacksAll := hasOthers && b.SyncBits.Count() == 0
		for seat := range uint64(len(t.syncSeats)) {
			if k := keys[uint64(t.syncSeats[seat])]; k != nil && t.IsOurs(k, b.Slot-1) {
				t.AddSyncMessage(k, b.Slot-1, b.SyncBits.Has(seat), chainLacksAll)
			}
		}
	}
}

// votelessSlots returns the slots that have no votes at all, although validators other than the
// given keys had to vote too.
func (v *epochVotes) votelessSlots(ours map[uint64]*fsmpb.Key) map[uint64]bool {
	voted := make(map[uint64]bool)
	for id, members := range v.committees.Members {
		if slices.ContainsFunc(members, func(index uint32) bool { return v.included.Has(uint64(index)) }) {
			voted[id.Slot] = true
		}
	}
	others := make(map[uint64]int)
	for id, members := range v.committees.Members {
		if voted[id.Slot] {
			continue
		}
		for _, index := range members {
			if ours[uint64(index)] == nil {
				others[id.Slot]++
			}
		}
	}
	wholeEpoch := len(voted) == 0 && len(others) > 0
	voteless := make(map[uint64]bool)
	for id := range v.committees.Members {
		voteless[id.Slot] = wholeEpoch || others[id.Slot] > duty.ChanceMisses
	}
	return voteless
}

func (t *epochTally) publish(totals duty.Totals) {
	w := t.w
	w.keys.Store(new(totals.Keys))
	w.wrongVotes = totals.WrongVotes
	defer w.metrics.epoch.WithLabelValues().Set(float64(t.epoch))
	// Keep the summary if an earlier leader has counted this epoch. That leader had more data, such
	// as the preceding epoch.
	if t.epoch <= w.countedEpoch {
		return
	}
	w.metrics.count(totals.Pods, time.Now())
	w.countedEpoch = t.epoch
	w.update(func(s *Summary) {
		s.Epoch = t.epoch
		s.Began = w.clock.StartOf(t.epoch).UTC()
		s.Ended = w.clock.StartOf(t.epoch + 1).UTC()
		s.Pods = slices.Clone(totals.Pods[:min(len(totals.Pods), maxPods)])
		s.Pools = totals.Pools[:min(len(totals.Pools), maxPods)]
		s.Validators = t.committees.Active
		s.Streaks = t.streaksAfter(s.Streaks)
		s.addToDay(s.Began, totals.Pools, &t.proposalTally)
	})
}
