package beacon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/sleep"
)

// JustifiedRecorder records the highest epoch that any beacon node calls justified, because a pod
// with keystores may have voted with it as its source (fsm/signing_justified.go).
type JustifiedRecorder struct {
	nodes *beaconapi.Nodes
	clock beaconapi.Clock
}

// NewJustifiedRecorder does not connect to a beacon node. Errors wrap ErrConfig.
func NewJustifiedRecorder(
	cfg Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64,
) (*JustifiedRecorder, error) {
	nodes, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	clock := beaconapi.Clock{Genesis: genesis, Slot: slot, PerEpoch: slotsPerEpoch}
	return &JustifiedRecorder{nodes: nodes, clock: clock}, nil
}

// Run is the leader's controller. It asks each beacon node once in a slot, and separately, so that
// one that hangs delays no other.
func (r *JustifiedRecorder) Run(ctx context.Context, s Session) error {
	defer r.nodes.Config.HTTP.CloseIdleConnections()
	asking, ctx := errgroup.WithContext(ctx)
	for _, c := range r.nodes.Clients {
		asking.Go(func() error { return r.follow(ctx, s, c) })
	}
	return asking.Wait()
}

func (r *JustifiedRecorder) follow(ctx context.Context, s Session, c *beaconapi.Client) error {
	for {
		if err := r.record(ctx, s, c); err != nil {
			return err
		}
		if sleep.For(ctx, r.clock.Slot) != nil {
			return nil //nolint:nilerr // the session has ended
		}
	}
}

// record proposes the node's answer if it raises the record. It keeps no answer for later, which
// would undo an operator's confirmation. The controller for exits reports a node that fails.
func (r *JustifiedRecorder) record(ctx context.Context, s Session, c *beaconapi.Client) error {
	observed := &fsmpb.ObserveJustified{}
	cmd := fsmpb.NewCommand(observed)
	cmd.Caller = &fsmpb.Caller{Name: "justified", Role: "duty"}
	if isAccepted := s.View().Accepts(cmd) == nil; !isAccepted {
		return nil
	}
	// A node that syncs or is optimistic counts too: the pods' nodes may have accepted its chain.
	justified, _, err := c.Checkpoints(ctx)
	observed.Epoch = uint64(justified)
	observed.PresentEpoch = r.clock.EpochAt(time.Now())
	answered := err == nil || errors.Is(err, beaconapi.ErrOptimistic)
	counts := answered && s.View().RaisesJustified(observed) && c.CheckNetwork(ctx) == nil
	if !counts {
		return nil
	}
	if _, err := s.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("record the justified epoch %d: %w", justified, err)
	}
	return nil
}
