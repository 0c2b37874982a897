package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// maxAttempts limits how often a change is tried when concurrent changes interfere.
	maxAttempts = 3
	// joinWait is how long Join waits for a node that joins automatically.
	joinWait = 5 * time.Second
)

// Join adds the node at an address (host:port). The node must have no data and must have been
// started with the --peers of this cluster. It can have any name. It becomes a voter automatically
// once it has caught up. If the node is already a member, Join only updates its address.
//
// The error is a [node.MembershipError], or wraps [node.ErrNotLeader] or [node.ErrUnknownOutcome]
// as for [node.Node.Propose].
func (c *Cluster) Join(ctx context.Context, by node.Requester, address string) (joined node.Member, err error) {
	if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" {
		return joined, node.MembershipErrorf(node.CannotJoin, "invalid address %.100q: expected HOST:PORT", address)
	}
	err = c.retryChange(ctx, func(view *leaderView) error {
		q, err := c.joinRequestFor(ctx, view, address)
		if err != nil {
			return err
		}
		var member bool
		joined, member = view.config.Find(q.ID)
		if member && joined.Address == address {
			return nil
		}
		if member {
			was := joined
			joined.Address = address
			return c.move(ctx, by, was, address)
		}
		if view.canJoin(q) {
			joined, err = c.awaitJoin(ctx, q)
			return err
		}
		joined = node.Member{ID: q.ID, Address: q.Raft}
		return c.addInvited(ctx, by, view, q)
	})
	return joined, err
}

func (c *Cluster) joinRequestFor(ctx context.Context, view *leaderView, address string) (joinRequest, error) {
	id, err := c.protocol.fetchIdentity(ctx, address)
	if err != nil {
		return joinRequest{}, node.MembershipErrorf(node.CannotJoin,
			"the node at %s %s: start it with --invited and --peers %s",
			address, describeFailure(err), fittingPeers(view.config))
	}
	q := joinRequest{
		ID: id.ID, Name: id.Name, Raft: address, ClusterID: id.ClusterID, HasState: id.HasState, Joining: id.Joining,
		FeatureLevel: id.FeatureLevel,
	}
	if err := q.check(); err != nil {
		return q, node.MembershipErrorf(node.CannotJoin, "no Keysteward node at %s: %v", address, err)
	}
	return q, nil
}

// awaitJoin waits until a node has become a member. It is used for nodes that join automatically.
func (c *Cluster) awaitJoin(ctx context.Context, q joinRequest) (node.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	for {
		config, err := c.protocol.node.Configuration()
		if err != nil {
			return node.Member{}, err
		}
		if m, member := config.Find(q.ID); member {
			return m, nil
		}
		if sleep.For(ctx, reconcileInterval) != nil {
			return node.Member{}, node.MembershipErrorf(node.CannotJoin,
				"%s joins automatically, but is not a member yet: see its /readyz", q.ID)
		}
	}
}

func (c *Cluster) addInvited(ctx context.Context, by node.Requester, view *leaderView, q joinRequest) error {
	if q.ClusterID == "" && !q.HasState {
		q.ClusterID = view.clusterID
		q.Joining = true
	}
	view.invited = true
	a, action := view.decideJoin(q)
	if action == (joinAction{}) {
		return node.MembershipErrorf(node.CannotJoin, "%s", a.Detail)
	}
	if action.remove != "" {
		return node.MembershipErrorf(node.CannotJoin,
			"%s lost its disk: the new node at its address will replace it automatically", action.remove)
	}
	if err := c.protocol.invite(ctx, q.Raft, view.clusterID); err != nil {
		return node.MembershipErrorf(node.CannotJoin, "cannot add %s: it %s", q.ID, describeFailure(err))
	}
	if err := c.createRecord(ctx, by, node.Member{ID: q.ID, Address: q.Raft}); err != nil {
		return err
	}
	if err := c.protocol.node.AddNonvoter(q.ID, q.Raft, view.config.Index); err != nil {
		return err
	}
	c.protocol.log.Info("non-voting member added by operator",
		"node", q.ID, "address", q.Raft, "caller", by.Caller.GetName())
	return nil
}

// Remove removes a member. It fails if the remaining voters that answer would not be a majority, or
// if none of them could lead. Unless force is set, it also fails if the cluster would tolerate
// fewer failures. A leader that is asked to remove itself transfers leadership and returns
// [node.ErrNotLeader]. The other errors are the same as for [Cluster.Join].
func (c *Cluster) Remove(ctx context.Context, by node.Requester, id string, force bool) error {
	return c.retryChange(ctx, func(view *leaderView) error {
		m, member := view.config.Find(id)
		if !member {
			return node.MembershipErrorf(node.NotMember, "%s is not a member of the cluster", id)
		}
		if err := c.protocol.awaitLinks(ctx, view); err != nil {
			return err
		}
		if err := view.checkRemoval(m, force); err != nil {
			return err
		}
		if id == c.protocol.node.ID() {
			if _, err := c.transfer(ctx, by, view, ""); err != nil {
				return err
			}
			return fmt.Errorf(
				"remove %s: it was the leader, so its leadership was transferred first: %w",
				id,
				node.ErrNotLeader,
			)
		}
		if err := c.createRecord(ctx, by, m); err != nil {
			return err
		}
		if err := c.deleteRecord(ctx, by, id); err != nil {
			return err
		}
		if err := c.protocol.node.Remove(id, view.config.Index); err != nil {
			return err
		}
		c.protocol.log.Warn("member removed by operator", "node", id, "caller", by.Caller.GetName(), "force", force)
		return nil
	})
}

// checkRemoval returns an error if an operator's request to remove m must be refused.
func (c *leaderView) checkRemoval(m node.Member, force bool) error {
	if !m.Voter {
		return nil
	}
	if c.config.Voters() == 1 {
		return node.MembershipErrorf(node.QuorumAtRisk, "%s is the only voter", m.ID)
	}
	if problem := c.removalProblem(m); problem != "" {
		return node.MembershipErrorf(node.QuorumAtRisk,
			"removing %s would lose the quorum: %s; restart or remove the others first",
			m.ID, problem)
	}
	before := c.statusWith(c.config)
	after := c.statusWith(c.config.Without(m.ID))
	if after.FailuresToStop() == 0 && before.FailuresToStop() > 0 {
		return node.MembershipErrorf(node.QuorumAtRisk,
			"without %s, no unsealed voter would reach a majority of the voters%s", m.ID, describeWeaknesses(after))
	}
	if after.FailureTolerance() < before.FailureTolerance() && !force {
		return node.MembershipErrorf(node.LessTolerant,
			"without %s, the cluster tolerates the loss of %d voters instead of %d%s: "+
				"add another node first, or force the removal (--force, ?force=true)",
			m.ID, after.FailureTolerance(), before.FailureTolerance(), describeWeaknesses(after))
	}
	return nil
}

// statusWith returns what decides the failure tolerance if the cluster has this configuration.
func (c *leaderView) statusWith(config node.Configuration) (s node.Status) {
	for _, m := range config.Members {
		s.Peers = append(s.Peers, node.Peer{ID: m.ID, Voter: m.Voter, Silent: !c.alive[m.ID], Sealed: c.sealed[m.ID]})
	}
	for _, link := range c.brokenLinks {
		_, hasFrom := config.Find(link.From)
		_, hasTo := config.Find(link.To)
		if hasFrom && hasTo {
			s.BrokenLinks = append(s.BrokenLinks, link)
		}
	}
	return s
}

// describeWeaknesses lists the sealed voters and the broken links in parentheses, or returns "".
func describeWeaknesses(s node.Status) string {
	var list []string
	for _, p := range s.Peers {
		if p.Voter && p.Sealed {
			list = append(list, p.ID+" is sealed, see keysteward seal status")
		}
	}
	for _, link := range s.BrokenLinks {
		list = append(list, link.From+" cannot reach "+link.To)
	}
	if len(list) == 0 {
		return ""
	}
	return " (" + strings.Join(list, "; ") + ")"
}

// Promote makes a member a voter if it has caught up. The call is optional, because the leader soon
// promotes such a member automatically. The errors are the same as for [Cluster.Join].
func (c *Cluster) Promote(ctx context.Context, by node.Requester, id string) error {
	return c.retryChange(ctx, func(view *leaderView) error {
		m, member := view.config.Find(id)
		switch {
		case !member:
			return node.MembershipErrorf(node.NotMember, "%s is not a member of the cluster", id)
		case m.Voter:
			return nil
		}
		identity, err := c.protocol.fetchIdentity(ctx, m.Address)
		if problem := view.promotionProblem(m, identity, err, c.protocol.node.Status().CommitIndex); problem != "" {
			return node.MembershipErrorf(node.NotCaughtUp,
				"%s %s; it is promoted automatically once it has caught up", id, problem)
		}
		op := operation{auditaction.MemberPromote, id, "votes at " + m.Address}
		if err := c.recordOperation(ctx, by, op); err != nil {
			return err
		}
		if err := c.protocol.node.Promote(id, m.Address, view.config.Index); err != nil {
			c.recordFailure(ctx, by, op, err)
			return err
		}
		c.protocol.log.Info("member promoted by operator", "node", id, "caller", by.Caller.GetName())
		return nil
	})
}

// retryChange calls change with the current membership. If a concurrent membership change
// interferes, retryChange calls change again.
func (c *Cluster) retryChange(ctx context.Context, change func(*leaderView) error) error {
	var err error
	for range maxAttempts {
		view, viewErr := c.protocol.currentView(ctx)
		if viewErr != nil {
			return viewErr
		}
		c.protocol.refreshAlive(ctx, view)
		err = change(view)
		_, refused := errors.AsType[*node.MembershipError](err)
		final := refused || errors.Is(err, node.ErrNotLeader) || errors.Is(err, node.ErrUnknownOutcome)
		if err == nil || final || ctx.Err() != nil {
			return err
		}
	}
	return node.MembershipErrorf(node.MembersBusy, "%v", err)
}

// createRecord adds the member to the replicated state if it is missing there. This also writes an
// audit record with the operator's name before the Raft configuration changes.
func (c *Cluster) createRecord(ctx context.Context, by node.Requester, m node.Member) error {
	if c.protocol.node.View().Member(m.ID) != nil {
		return nil
	}
	return c.propose(ctx, by, fsmpb.NewCommand(&fsmpb.SetMember{
		Member: &fsmpb.Member{NodeId: m.ID, Name: m.Name(), RaftAddress: m.Address},
	}))
}

func (c *Cluster) deleteRecord(ctx context.Context, by node.Requester, id string) error {
	return c.propose(ctx, by, fsmpb.NewCommand(&fsmpb.RemoveMember{NodeId: id}))
}

func (c *Cluster) propose(ctx context.Context, by node.Requester, cmd *fsmpb.Command) error {
	cmd.Caller = by.Caller
	cmd.RequestId = by.RequestID
	_, err := c.protocol.node.Propose(ctx, cmd)
	return err
}
