package beacon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/sleep"
)

// JustifiedRecorder records the highest epoch that any beacon node reports as justified. A pod with
// keystores signs without the cluster, and may have used that epoch as the source of a vote
// (fsm/signing_justified.go).
type JustifiedRecorder struct {
	nodes *beaconapi.Nodes
	clock beaconapi.Clock
}

// NewJustifiedRecorder does not connect to a beacon node. Errors wrap ErrConfig.
func NewJustifiedRecorder(
	cfg beaconapi.Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64,
) (*JustifiedRecorder, error) {
	nodes, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	clock := beaconapi.Clock{Genesis: genesis, Slot: slot, PerEpoch: slotsPerEpoch}
	return &JustifiedRecorder{nodes: nodes, clock: clock}, nil
}

// Run is the leader's controller. It asks each beacon node once per slot, in a goroutine of its
// own, so that a node that hangs does not delay the others.
func (r *JustifiedRecorder) Run(ctx context.Context, s keystate.Session) error {
	defer r.nodes.Config.HTTP.CloseIdleConnections()
	asking, ctx := errgroup.WithContext(ctx)
	for _, c := range r.nodes.Clients {
		asking.Go(func() error { return r.watchNode(ctx, s, c) })
	}
	return asking.Wait()
}

// watchNode asks at once, and then in the last third of each slot. By then the slot's block has
// come or is too late, even if this node's clock is a third of a slot ahead.
func (r *JustifiedRecorder) watchNode(ctx context.Context, s keystate.Session, c *beaconapi.Client) error {
	votes := confirm.NewVoteReader(c, r.clock)
	var last justifiedAt
	for {
		if err := r.recordVoteSources(ctx, s, c, votes, &last); err != nil {
			return err
		}
		slot := r.clock.SlotAt(time.Now())
		if r.untilLastThird(slot) <= 0 {
			slot++
		}
		// The limit matters only before genesis, when the first slot is far away.
		if sleep.For(ctx, min(r.untilLastThird(slot), r.clock.Slot)) != nil {
			return nil //nolint:nilerr // the session has ended
		}
	}
}

func (r *JustifiedRecorder) untilLastThird(slot uint64) time.Duration {
	return time.Until(r.clock.TimeOf(slot).Add(2 * r.clock.Slot / 3))
}

// justifiedAt is the epoch that a beacon node had justified with some head.
type justifiedAt struct {
	head  beaconapi.Header
	epoch uint64
}

// stillHolds reports whether the node need not be asked again. A chain's checkpoints change only at
// the end of an epoch, so they hold for the next block of the same chain and epoch. If the record
// does not cover the last answer, a fresh one is needed.
func (r *JustifiedRecorder) stillHolds(view *fsm.View, last justifiedAt, head beaconapi.Header) bool {
	present := r.clock.EpochAt(time.Now())
	isSameChain := last.head.Root != beaconapi.Bytes32{} &&
		(head.Root == last.head.Root || head.Parent == last.head.Root)
	isSameEpoch := last.head.Slot/r.clock.PerEpoch == present && head.Slot/r.clock.PerEpoch == present
	return isSameChain && isSameEpoch &&
		!view.RaisesJustified(&fsmpb.ObserveJustified{Epoch: last.epoch, PresentEpoch: present})
}

// recordVoteSources records the sources of the votes that a pod can get from this node now. It
// ignores the beacon node's errors, because [Controller] reports failing nodes.
func (r *JustifiedRecorder) recordVoteSources(
	ctx context.Context, s keystate.Session, c *beaconapi.Client, votes *confirm.VoteReader, last *justifiedAt,
) error {
	// A node that syncs or is optimistic counts too: the pods' nodes may have accepted its chain.
	answered := func(err error) bool { return err == nil || errors.Is(err, beaconapi.ErrOptimistic) }
	// The head is read first, so that the checkpoints are at least as new as the head.
	head, _, headErr := c.Header(ctx, beaconapi.StateHead)
	if answered(headErr) && r.stillHolds(s.View(), *last, head) {
		last.head = head
		return nil
	}
	*last = justifiedAt{}
	// Skipping a failed request is only a shortcut: its epoch is 0, which raises nothing.
	if justified, _, err := c.Checkpoints(ctx); answered(err) {
		*last = justifiedAt{head, uint64(justified)}
		if err := r.record(ctx, s, c, uint64(justified)); err != nil {
			return err
		}
	}
	// Until the current epoch has a block, the head state lacks any checkpoint that was justified
	// at the end of the previous epoch. The node's attestation data already has that checkpoint as
	// its source.
	if !answered(headErr) || head.Slot/r.clock.PerEpoch >= r.clock.EpochAt(time.Now()) {
		return nil
	}
	if vote, err := r.readVote(ctx, c, votes, head.Slot); err == nil {
		return r.record(ctx, s, c, vote.Source.Epoch)
	}
	return nil
}

// readVote asks in the last third of the present slot. It has to wait for that in a session's first
// round, and if slow answers have delayed the round into the next slot.
func (r *JustifiedRecorder) readVote(
	ctx context.Context, c *beaconapi.Client, votes *confirm.VoteReader, head uint64,
) (*confirm.Vote, error) {
	schedule, err := c.Schedule(ctx)
	if err != nil {
		// The usual deadlines apply, because the record must not miss a source.
		schedule = &beaconapi.Schedule{}
	}
	slot := r.clock.SlotAt(time.Now())
	if err := sleep.For(ctx, r.untilLastThird(slot)); err != nil {
		return nil, err
	}
	return votes.Read(ctx, confirm.VoteQuery{
		Slot:     slot,
		Schedule: schedule,
		Now:      time.Now,
		Head:     func(context.Context) (uint64, error) { return head, nil },
	})
}

// record proposes the node's justified epoch if it is higher than the recorded epoch. It keeps no
// answer to propose later, because a stale answer would undo an operator's confirmation that has
// lowered the record.
func (r *JustifiedRecorder) record(
	ctx context.Context, s keystate.Session, c *beaconapi.Client, justified uint64,
) error {
	observed := &fsmpb.ObserveJustified{Epoch: justified, PresentEpoch: r.clock.EpochAt(time.Now())}
	cmd := fsmpb.NewCommand(observed)
	cmd.Caller = fsmpb.ControllerCaller("justified")
	shouldRecord := s.View().RaisesJustified(observed) && c.CheckNetwork(ctx) == nil
	if !shouldRecord {
		return nil
	}
	if _, err := s.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("record the justified epoch %d: %w", justified, err)
	}
	return nil
}
