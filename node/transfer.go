package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

var errNoCandidate = errors.New("no other voter can lead")

// mayLead reports whether this node may start working as the leader, and if not, why. A node that
// is shutting down or cannot decrypt the cluster's secrets must not lead, even if Raft has elected
// it.
func (n *Node) mayLead() (reason string, ok bool) {
	if n.leaving.Load() {
		return "shutting down", false
	}
	return n.cfg.Sealer.Usable(n.View())
}

// maxTransferPause is the longest time between two leadership transfers, in heartbeat timeouts.
const maxTransferPause = 8

// awaitEligible blocks a newly elected leader until [Node.levelToBeginWith] allows it to work, and
// returns that level. Meanwhile it tries to transfer leadership to another voter. The attempts back
// off, because nodes that are all sealed would otherwise pass leadership around in a tight loop.
func (n *Node) awaitEligible(ctx context.Context) (uint32, error) {
	err := n.retryUntilCommitted(ctx, "barrier", func() error { return n.raft.Barrier(n.cfg.CommitTimeout).Error() })
	if err != nil {
		return 0, err
	}
	for logged := ""; ; {
		level, obstacle := n.levelToBeginWith(ctx)
		if obstacle == nil {
			n.transfers = 0
			return level, nil
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		reason := obstacle.Error()
		if reason != logged {
			n.log.Warn("not eligible to lead: transferring leadership", "reason", reason)
			logged = reason
		}
		if n.transferDue() {
			if err := n.transferToAny(ctx); err != nil {
				n.log.Warn("no eligible leader", "reason", reason, "error", err)
			}
		}
		if err := sleep.For(ctx, n.cfg.HeartbeatTimeout/2); err != nil {
			return 0, err
		}
	}
}

// transferDue reports whether it is time for the next leadership transfer. If so, it counts that
// attempt.
func (n *Node) transferDue() bool {
	if n.transfers > 0 && time.Since(n.lastTransfer) < n.cfg.HeartbeatTimeout*time.Duration(n.transfers) {
		return false
	}
	n.transfers = min(n.transfers+1, maxTransferPause)
	n.lastTransfer = time.Now()
	return true
}

// transferToAny offers leadership to the other voters in the order of [Node.transferCandidates].
// With this order, repeated transfers reach every voter, instead of alternating between two that
// are not eligible.
func (n *Node) transferToAny(ctx context.Context) error {
	return n.transferTo(ctx, func(raft.Server) bool { return true })
}

func (n *Node) transferTo(ctx context.Context, accept func(raft.Server) bool) error {
	failures := []error{errNoCandidate}
	for _, candidate := range n.transferCandidates() {
		if !accept(candidate) {
			continue
		}
		err := n.raft.TransferTo(candidate)
		if err == nil || ctx.Err() != nil || n.raft.State() != raft.Leader {
			return ctx.Err()
		}
		failures = append(failures, fmt.Errorf("%s: %w", candidate.ID, err))
	}
	return errors.Join(failures...)
}

// TransferLeadership transfers leadership to another voter for which accept returns true. It does
// nothing if this node does not lead. The node may lead again later.
func (n *Node) TransferLeadership(ctx context.Context, accept func(id string) bool) error {
	if n.raft.State() != raft.Leader {
		return nil
	}
	err := n.transferTo(ctx, func(s raft.Server) bool { return accept(string(s.ID)) })
	if err != nil {
		return fmt.Errorf("transfer leadership: %w", err)
	}
	return nil
}

// fitness says how well a member would do as the leader. Lower is better.
type fitness int

const (
	fit fitness = iota
	// fitButSlow describes a member that has a slow disk, or that must apply many entries before it
	// can work as the leader.
	fitButSlow
	fitnessUnknown
	// unfitToLead describes a member that would transfer leadership again, or that accepts no new
	// connections.
	unfitToLead
	unableToLead
	// absent comes last, because a transfer to a member that answers no heartbeats blocks all
	// commands until it times out.
	absent
)

// maxTransferLag is how many entries a fit member's report may be behind the leader. The report can
// be a second old.
const maxTransferLag = 5000

func (n *Node) fitnessOf(s raft.Server) fitness {
	switch h, polled := n.anyReportOf(string(s.ID)); {
	case !n.raft.AnswersHeartbeats(s.ID):
		return absent
	case !polled:
		return fitnessUnknown
	case h.Sealed, h.DiskHangs:
		return unableToLead
	case h.FeatureLevel > MinFeatureLevel && n.isBelowFloor(n.View()):
		// This member has the floor too. Two such members must not pass leadership back and forth.
		return unableToLead
	case h.Unfit, h.LowDisk, h.silent:
		return unfitToLead
	case h.SlowDisk, h.Applied+maxTransferLag < n.appliedIndex():
		return fitButSlow
	}
	return fit
}

// transferCandidates returns the other voters, the fittest first. Equally fit voters keep the order
// of the Raft configuration, beginning after this node.
func (n *Node) transferCandidates() []raft.Server {
	servers := n.raft.Servers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == n.ID() })
	var byFitness [absent + 1][]raft.Server
	for _, s := range slices.Concat(servers[i+1:], servers[:max(i, 0)]) {
		if s.Suffrage == raft.Voter {
			f := n.fitnessOf(s)
			byFitness[f] = append(byFitness[f], s)
		}
	}
	return slices.Concat(byFitness[:]...)
}

// StepDown stops accepting work and transfers leadership before the context ends. The node
// does not lead again.
func (n *Node) StepDown(ctx context.Context) error {
	n.leaving.Store(true)
	if n.raft.State() != raft.Leader {
		return nil
	}
	done := make(chan error, 1)
	if !n.spawn(func() { done <- n.transferBeforeStop(ctx) }) {
		return nil
	}
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("transfer leadership: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("transfer leadership: %w", ctx.Err())
	}
}

// spawn runs f in a goroutine that Close waits for; it returns false if the node is
// closing.
func (n *Node) spawn(f func()) bool {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.running.Go(f)
	return true
}

// transferBeforeStop transfers the leadership of a node that is stopping. It retries until a
// transfer succeeds, and chooses an unfit voter only if all other voters are unfit.
func (n *Node) transferBeforeStop(ctx context.Context) error {
	if len(n.transferCandidates()) == 0 {
		return errNoCandidate
	}
	mayBeFit := func(s raft.Server) bool { return n.fitnessOf(s) < unfitToLead }
	for n.raft.State() == raft.Leader {
		hasChoice := slices.ContainsFunc(n.transferCandidates(), mayBeFit)
		err := n.transferTo(ctx, func(s raft.Server) bool { return !hasChoice || mayBeFit(s) })
		if err == nil || ctx.Err() != nil || n.ctx.Err() != nil {
			return err
		}
		if sleep.For(ctx, n.cfg.LeaseTimeout) != nil {
			return err
		}
	}
	return nil
}
