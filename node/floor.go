package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file keeps a node from working below [MinFeatureLevel], the floor. The state machine knows
// the rules of all levels, so the node votes and replicates at any level. All other code relies on
// these invariants, which hold once [Node.EnforceFloor] was called:
//
//   - [Node.Leads] is true only at or above the floor, and only there do controllers run. Below it,
//     the first command of a leadership session raises the level.
//   - An elected node that may not raise the level begins no session, and transfers leadership. So
//     it writes no command that an older version could not apply.
//   - While [Node.BelowFloor] fails, the node is not ready and serves clients only what helps
//     to find the cause.

// MinFeatureLevel is the lowest feature level at which this version works. Version 0.12.0 is the
// first that supports it.
const MinFeatureLevel = fsm.DefaultsLevel

// FloorCheck names the readiness check that appears while [Node.BelowFloor] fails.
const FloorCheck = "feature-level"

// ErrBelowFloor means that this node's state has a lower feature level than [MinFeatureLevel].
var ErrBelowFloor = errors.New("the feature level is too low for this version")

// LevelChooser returns the level, at least [MinFeatureLevel], to which a leader may raise a cluster
// that is below the floor. Its error says why the cluster must stay at its level.
type LevelChooser func(ctx context.Context) (level uint32, err error)

// EnforceFloor keeps this node from working below [MinFeatureLevel]. Call it before [Node.Start].
func (n *Node) EnforceFloor(choose LevelChooser) { n.chooseLevel.Store(&choose) }

func (n *Node) isBelowFloor(view *fsm.View) bool {
	return view.Meta().GetFeatureLevel() < MinFeatureLevel && n.chooseLevel.Load() != nil
}

// BelowFloor returns an error that wraps [ErrBelowFloor] while this node must not answer from its
// state. A node that has applied nothing has no such state, and can still say what it waits for.
func (n *Node) BelowFloor() error {
	view := n.View()
	if !n.isBelowFloor(view) || view.Meta().GetSession() == 0 {
		return nil
	}
	advice := "if this lasts, stop all members and start them with this version, or upgrade to 0.12.0 first"
	if _, usable := n.cfg.Sealer.Usable(view); !usable {
		advice = "this node cannot raise it while it is sealed"
	} else if !n.CaughtUp().OK {
		// After a restart, the state is that of the last snapshot, which can predate the raise.
		advice = "this node has not caught up with a leader yet: check that a majority of the members run and reach it"
	}
	return fmt.Errorf("%w: this node's data has level %d, expected at least %d; %s "+
		"(docs/runbook.md#the-feature-level-is-too-low)",
		ErrBelowFloor, view.Meta().GetFeatureLevel(), MinFeatureLevel, advice)
}

// levelToBeginWith returns the level to which a new leader must raise the cluster before it works,
// or 0 if the present level is enough. The error says why this node must not lead.
func (n *Node) levelToBeginWith(ctx context.Context) (level uint32, err error) {
	if reason, ok := n.mayLead(); !ok {
		return 0, errors.New(reason)
	}
	if !n.isBelowFloor(n.View()) {
		return 0, nil
	}
	return (*n.chooseLevel.Load())(ctx)
}

// RaiseFeatureLevel raises the cluster's feature level, unless it is that high already.
func (n *Node) RaiseFeatureLevel(ctx context.Context, level uint32) error {
	return n.raiseLevel(ctx, n.Propose, level)
}

func (n *Node) raiseLevel(
	ctx context.Context, propose func(context.Context, *fsmpb.Command) (any, error), level uint32,
) error {
	before := n.View().Meta().GetFeatureLevel()
	if level <= before {
		return nil
	}
	_, err := propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller("members"),
		Body:   fsmpb.BodyOf(&fsmpb.RaiseFeatureLevel{Level: level}),
	})
	if err != nil {
		return fmt.Errorf("raise the feature level to %d: %w", level, err)
	}
	n.log.Info("feature level raised", "feature_level", level, "before", before)
	return nil
}

// reachLevel raises the feature level before the session does anything else. If it returns false,
// the session's context has ended or is about to end.
func (s *Session) reachLevel(ctx context.Context, level uint32) bool {
	n := s.node
	err := n.retryUntilCommitted(ctx, "feature level", func() error {
		bounded, cancel := context.WithTimeout(ctx, n.cfg.CommitTimeout)
		defer cancel()
		return n.raiseLevel(bounded, s.Propose, level)
	})
	if err != nil && ctx.Err() == nil {
		n.fail(err)
	}
	return err == nil
}

// StandForElection begins an election although there is a leader, unless this node must not lead.
// It does not wait for the result. The node loses if it lacks log entries that a majority has.
func (n *Node) StandForElection(ctx context.Context) {
	if _, ok := n.mayLead(); ok {
		n.raft.StandForElection(ctx)
	}
}
