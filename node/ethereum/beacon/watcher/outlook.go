package watcher

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// ForkNotice is how long in advance a fork is announced.
	ForkNotice = 14 * day
	// maxForks limits the number of forks that a beacon node can add to a [Summary].
	maxForks = 8
	// outlookSlot is the slot within each epoch at which the [Outlook] is read. By then the head
	// has almost always reached that epoch.
	outlookSlot = 2
	// defaultPayloadVoters is PTC_SIZE of the mainnet preset.
	defaultPayloadVoters = 512
)

// Outlook describes the chain as a whole: its forks, its finality and its queue of deposits.
type Outlook struct {
	// Fork is the current fork. Scheduled has the forks of the next 14 days.
	Fork      Fork   `json:"fork,omitzero"`
	Scheduled []Fork `json:"scheduled,omitempty"`
	// Nodes has the schedule of each beacon node, in the order of the configuration.
	Nodes []NodeSchedule `json:"nodes,omitempty"`
	// OtherSlots is set if the slot length differs from the length that the cluster assumes, now or
	// within 14 days.
	OtherSlots SlotChange `json:"otherSlots,omitzero"`
	// PayloadVotes is the number of votes on payloads that all validators cast in an epoch. It is 0
	// before Gloas, and from Izar on, when the remote signer gets none.
	PayloadVotes uint64   `json:"payloadVotes,omitempty"`
	Finality     Finality `json:"finality,omitzero"`
	Queue        Queue    `json:"queue,omitzero"`
	// Problem is why a part of the outlook could not be read although a beacon node was usable.
	// That part keeps its last value.
	Problem string `json:"problem,omitempty"`
}

// Fork is an upgrade of the beacon chain.
type Fork struct {
	Name  string    `json:"name"`
	Epoch uint64    `json:"epoch"`
	At    time.Time `json:"at"`
}

// IsKnown reports whether this version understands the fork's blocks and messages.
func (f Fork) IsKnown() bool { return slices.Contains(beaconapi.KnownForks, strings.ToUpper(f.Name)) }

// SlotChange says that slots last ToMs milliseconds starting at the time At, while the cluster
// assumes FromMs.
type SlotChange struct {
	At     time.Time `json:"at"`
	FromMs uint64    `json:"fromMs"`
	ToMs   uint64    `json:"toMs"`
}

// Finality is the finalized epoch as it was read at the time At, which lies in the epoch Present.
type Finality struct {
	At        time.Time `json:"at"`
	Present   uint64    `json:"present"`
	Finalized uint64    `json:"finalized"`
	// Justified is the justified epoch, and Head is the epoch of the beacon node's head. If the
	// beacon node in use lags in justifying, they are those of
	// [beaconapi.Nodes.PrevailingProgress]. Finalized remains its own, because that is how an
	// operator learns of it.
	Justified uint64 `json:"justified,omitempty"`
	Head      uint64 `json:"head,omitempty"`
	// Overruled is the answer of the beacon node in use, if other nodes have raised Justified.
	Overruled beaconapi.Progress `json:"overruled,omitzero"`
}

// WithoutSecondOpinion returns the finality as the beacon node in use shows it, if that is worse.
func (f Finality) WithoutSecondOpinion() Finality {
	if f.Overruled != (beaconapi.Progress{}) {
		f.Justified = f.Overruled.Justified
		f.Head = f.Overruled.Head
	}
	return f
}

// IsStalled reports whether the chain is in an inactivity leak, as is_in_inactivity_leak of the
// consensus specifications does.
func (f Finality) IsStalled() bool {
	const minEpochsToInactivityPenalty = 4
	return f.Present > f.Finalized+1+minEpochsToInactivityPenalty
}

// watchOutlook reads the outlook once per epoch, until ctx ends. It runs in parallel with the
// reading of blocks, because a long queue of deposits takes seconds to read, and must not delay the
// reaction to a slashing.
func (w *Watcher) watchOutlook(ctx context.Context, s keystate.Session) {
	for {
		now := time.Now()
		next := w.clock.StartOf(w.clock.EpochAt(now) + 1).Add(outlookSlot * w.clock.Slot)
		if !w.readOutlook(ctx, s.View(), now) {
			next = time.Now().Add(w.clock.Slot)
		}
		// The limit matters only before genesis, when the next epoch is far away.
		if sleep.For(ctx, min(time.Until(next), 2*w.clock.Epoch())) != nil {
			return
		}
	}
}

// readOutlook reads and publishes the outlook. It returns false if no beacon node was usable.
func (w *Watcher) readOutlook(ctx context.Context, view *fsm.View, now time.Time) (reached bool) {
	var o Outlook
	if last := w.Summary(); last != nil {
		o = last.Outlook
	}
	defer w.outlookTried.Store(true)
	present := w.clock.EpochAt(now)
	fresh := make(map[*beaconapi.Client]NodeSchedule)
	err := w.outlookNodes.Try(ctx, func(c *beaconapi.Client) error {
		head, err := c.SyncedHead(ctx)
		if err != nil {
			return err
		}
		if err := c.CheckNetwork(ctx); err != nil {
			return err
		}
		reached = true
		schedule, err := c.Schedule(ctx)
		if err != nil {
			return err
		}
		o.setForks(schedule, w.clock, now)
		fresh[c] = w.scheduleOf(c, schedule, present)
		justified, finalized, err := c.Checkpoints(ctx)
		if err == nil {
			o.Finality = w.withSecondOpinion(ctx, Finality{
				At:        now.UTC(),
				Present:   present,
				Finalized: uint64(finalized),
				Justified: uint64(justified),
				Head:      head / w.clock.PerEpoch,
			})
		}
		if schedule.HasBegun(beaconapi.Izar, present) { // The fork has refunded the queue.
			o.Queue = Queue{}
			w.queuePositions.Store(nil)
			return err
		}
		return errors.Join(err, w.readQueue(ctx, c, view, newQueuePredictor(schedule, w.clock, present), &o.Queue))
	})
	if reached {
		o.Nodes = w.readSchedules(ctx, o.Nodes, fresh)
	}
	if reached && ctx.Err() == nil {
		o.Problem = problemText(err)
		w.update(func(s *Summary) { s.Outlook = o })
	}
	return reached
}

// withSecondOpinion asks all beacon nodes if the one in use has not justified the epoch before its
// head's.
func (w *Watcher) withSecondOpinion(ctx context.Context, f Finality) Finality {
	if f.Head <= f.Justified+1 {
		return f
	}
	prevailing, known := w.outlookNodes.PrevailingProgress(ctx, w.clock.PerEpoch, f.Justified)
	if !known {
		return f
	}
	if prevailing.Justified > f.Justified {
		f.Overruled = beaconapi.Progress{Head: f.Head, Justified: f.Justified}
	}
	f.Justified = prevailing.Justified
	f.Head = prevailing.Head
	return f
}

func (o *Outlook) setForks(schedule *beaconapi.Schedule, clock beaconapi.Clock, now time.Time) {
	present := clock.EpochAt(now)
	horizon := clock.EpochAt(now.Add(ForkNotice))
	o.Scheduled = nil
	for _, f := range schedule.Forks {
		if f.Epoch > horizon || len(o.Scheduled) == maxForks {
			break
		}
		fork := Fork{f.Title(), f.Epoch, clock.StartOf(f.Epoch).UTC()}
		if f.Epoch <= present {
			o.Fork = fork
		} else {
			o.Scheduled = append(o.Scheduled, fork)
		}
	}
	o.OtherSlots = firstSlotChange(schedule, clock, present, horizon)
	o.PayloadVotes = 0
	if schedule.HasBegun(beaconapi.Gloas, present) && !schedule.HasBegun(beaconapi.Izar, present) {
		o.PayloadVotes = clock.PerEpoch * cmp.Or(schedule.Value("PTC_SIZE", present), defaultPayloadVoters)
	}
}

// firstSlotChange finds the first epoch from present to horizon whose slot length differs from the
// clock's.
func firstSlotChange(schedule *beaconapi.Schedule, clock beaconapi.Clock, present, horizon uint64) SlotChange {
	epochs := []uint64{present}
	for _, f := range schedule.Forks {
		epochs = append(epochs, max(present, f.Epoch))
	}
	for _, l := range schedule.SlotLengths {
		epochs = append(epochs, max(present, uint64(l.Epoch)))
	}
	slices.Sort(epochs)
	assumed := uint64(max(0, clock.Slot.Milliseconds()))
	for _, epoch := range epochs {
		if ms := schedule.SlotMs(epoch); epoch <= horizon && ms != 0 && ms != assumed {
			return SlotChange{clock.StartOf(epoch).UTC(), assumed, ms}
		}
	}
	return SlotChange{}
}
