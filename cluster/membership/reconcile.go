package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

// Scale provides the configured number of replicas. It is safe for concurrent use.
type Scale interface {
	// Ordinal returns the ordinal of the node with this name. It returns false if the node is not
	// one of the replicas.
	Ordinal(name string) (i int, ok bool)
	// Wanted returns the last known number of replicas. An error means that the number is unknown.
	Wanted(ctx context.Context) (int, error)
	// Confirmed reads the current number of replicas, bypassing all caches.
	Confirmed(ctx context.Context) (int, error)
}

const (
	reconcileInterval = 250 * time.Millisecond
	// requiredChecks is how many checks in a row must agree before the leader acts. It applies to
	// promoting a member that has caught up, and to removing a member that is unreachable.
	requiredChecks = 2
	// minVoters is the minimum number of voters that must remain when members are removed after a
	// scale-down.
	minVoters = 3
	// transferInterval is the time between two attempts to transfer leadership away from a member
	// that a scale-down will remove.
	transferInterval = 5 * time.Second
)

// reconciler manages the members while this node leads. Its counters are reset in each term. An
// excess member is one whose ordinal is beyond the configured number of replicas.
type reconciler struct {
	*peerProtocol
	term uint64
	// caughtUpChecks counts, by member ID, the consecutive checks at which the member had caught
	// up.
	caughtUpChecks map[string]int
	// unreachableChecks counts, by member ID, the consecutive checks at which the member was
	// unreachable.
	unreachableChecks map[string]int
	// transferTried is the time of the last attempt to transfer leadership.
	transferTried time.Time
	// lastProblem is the problem that was logged last.
	lastProblem string
}

// reconcile runs until the context ends. While this node leads, it stores new addresses, promotes
// members that have caught up, removes excess members, and deletes the records of former members.
func reconcile(ctx context.Context, p *peerProtocol) error {
	rec := &reconciler{peerProtocol: p}
	for {
		if status := p.node.Status(); status.IsLeader {
			if rec.term != status.Term {
				rec.term = status.Term
				rec.caughtUpChecks = map[string]int{}
				rec.unreachableChecks = map[string]int{}
				rec.lastProblem = ""
			}
			rec.reconcile(ctx, status)
		}
		if err := sleep.For(ctx, reconcileInterval); err != nil {
			return err
		}
	}
}

// reconcile runs one round, which changes the Raft configuration at most once.
func (rec *reconciler) reconcile(ctx context.Context, status node.Status) {
	c, err := rec.currentView(ctx)
	if err != nil {
		return
	}
	err = rec.deleteFormerRecords(ctx, c)
	changed := false
	if err == nil {
		changed, err = rec.storeMove(c)
	}
	if err == nil && !changed {
		changed, err = rec.promote(ctx, c, status)
	}
	// Scaling to 0 replicas stops the cluster, and must not remove its members.
	if err == nil && !changed && rec.scale != nil && c.replicaCount > 0 {
		err = rec.removeExcess(ctx, c)
	}
	if err != nil && ctx.Err() == nil {
		rec.logProblem(err.Error())
	}
}

// logProblem logs each problem once.
func (rec *reconciler) logProblem(problem string) {
	if problem != rec.lastProblem {
		rec.log.Warn("membership change pending", "reason", problem)
	}
	rec.lastProblem = problem
}

func (rec *reconciler) deleteFormerRecords(ctx context.Context, c *leaderView) error {
	for m := range rec.node.View().Members() {
		if _, member := c.config.Find(m.GetNodeId()); !member {
			rec.log.Info("deleting record of former member", "node", m.GetNodeId())
			if err := rec.deleteRecord(ctx, m.GetNodeId()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (rec *reconciler) promote(ctx context.Context, c *leaderView, status node.Status) (changed bool, err error) {
	for _, m := range c.config.Members {
		if m.Voter {
			continue
		}
		id, err := rec.fetchIdentity(ctx, m.Address)
		if c.promotionProblem(m, id, err, status.CommitIndex) != "" {
			delete(rec.caughtUpChecks, m.ID)
			continue
		}
		rec.caughtUpChecks[m.ID]++
		if rec.caughtUpChecks[m.ID] < requiredChecks {
			continue
		}
		failpoint.Reach(PointBeforePromotion)
		if err := rec.node.Promote(m.ID, m.Address, c.config.Index); err != nil {
			return false, err
		}
		rec.log.Info("member promoted to voter", "node", m.ID)
		return true, nil
	}
	return false, nil
}

// removeExcess handles a scale-down. Among the unreachable members that are beyond the configured
// number of replicas, it removes the one with the highest ordinal. If the leader is itself beyond
// that number, it transfers leadership instead.
func (rec *reconciler) removeExcess(ctx context.Context, c *leaderView) error {
	if i, ok := rec.scale.Ordinal(rec.node.Name()); ok && i >= c.replicaCount {
		return rec.transferLeadership(ctx, c)
	}
	excess, ordinal := rec.excessMember(ctx, c)
	if ordinal < 0 {
		return nil
	}
	if excess.Voter && c.config.Voters() <= minVoters {
		return fmt.Errorf("%w %s (%d replicas): at least %d voters must remain",
			errNotRemoved, excess.ID, c.replicaCount, minVoters)
	}
	if problem := c.removalProblem(excess); problem != "" {
		return fmt.Errorf("%w %s (%d replicas): %s", errNotRemoved, excess.ID, c.replicaCount, problem)
	}
	n, err := rec.scale.Confirmed(ctx)
	ordinal, _ = rec.scale.Ordinal(excess.Name())
	// The cached number of replicas may be stale, so remove the member only if the fresh number n
	// confirms the scale-down. The member's ordinal is read again too, because the StatefulSet's
	// start ordinal can also change.
	if err != nil || ordinal < n || n == 0 {
		return err
	}
	rec.log.Warn("removing excess member", "node", excess.ID, "replicas", c.replicaCount)
	return rec.removeMember(ctx, excess.ID, c)
}

// excessMember returns the member to remove after a scale-down: among the unreachable members that
// are beyond the configured number of replicas, the one with the highest ordinal. The ordinal is
// negative if there is none.
func (rec *reconciler) excessMember(ctx context.Context, c *leaderView) (excess node.Member, ordinal int) {
	ordinal = -1
	for _, m := range c.config.Members {
		i, ok := rec.scale.Ordinal(m.Name())
		if !ok || i < c.replicaCount {
			continue
		}
		if id, err := rec.fetchIdentity(ctx, m.Address); err == nil && id.ID == m.ID {
			delete(rec.unreachableChecks, m.ID)
			continue
		}
		rec.unreachableChecks[m.ID]++
		if rec.unreachableChecks[m.ID] >= requiredChecks && i > ordinal {
			excess = m
			ordinal = i
		}
	}
	return excess, ordinal
}

var errNotRemoved = errors.New("cannot remove excess member")

func (rec *reconciler) transferLeadership(ctx context.Context, c *leaderView) error {
	if time.Since(rec.transferTried) < transferInterval {
		return nil
	}
	rec.transferTried = time.Now()
	rec.log.Info("transferring leadership: excess member", "replicas", c.replicaCount)
	return rec.node.TransferLeadership(ctx, func(id string) bool {
		i, ok := rec.scale.Ordinal(node.NameOf(id))
		return !ok || i < c.replicaCount
	})
}
