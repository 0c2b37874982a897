package membership

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

const newLeaderTimeout = 5 * time.Second

// Transfer transfers leadership to the voter with the given ID, or to any eligible voter if the ID
// is empty. It returns the new leader's ID, or "" if that is not known yet. It does nothing if the
// ID is this leader's own. The errors are the same as for [Cluster.Join].
func (c *Cluster) Transfer(ctx context.Context, by node.Requester, to string) (leader string, err error) {
	view, err := c.protocol.currentView(ctx)
	if err != nil {
		return "", err
	}
	if to == c.protocol.node.ID() {
		return to, nil
	}
	c.protocol.log.Info("transferring leadership at operator's request", "to", to, "caller", by.Caller.GetName())
	return c.transfer(ctx, by, view, to)
}

func (c *Cluster) transfer(
	ctx context.Context, by node.Requester, view *leaderView, to string,
) (leader string, err error) {
	eligible := map[string]bool{}
	reasons := []string{}
	for _, m := range view.config.Members {
		notChosen := to != "" && m.ID != to
		if m.ID == c.protocol.node.ID() || notChosen {
			continue
		}
		id, err := c.protocol.fetchIdentity(ctx, m.Address)
		if problem := leadershipProblem(m, id, err); problem != "" {
			reasons = append(reasons, m.ID+" "+problem)
			continue
		}
		eligible[m.ID] = true
	}
	if _, member := view.config.Find(to); to != "" && !member {
		return "", node.MembershipErrorf(node.NotMember, "%s is not a member of the cluster", to)
	}
	if len(eligible) == 0 {
		return "", node.MembershipErrorf(node.CannotLead, "no other member can lead: %s", joinReasons(reasons))
	}
	op := operation{auditaction.LeadershipTransfer, c.protocol.node.ID(), "to " + cmp.Or(to, "any eligible member")}
	if err := c.recordOperation(ctx, by, op); err != nil {
		return "", err
	}
	startTerm := c.protocol.node.Status().Term
	if err := c.protocol.node.TransferLeadership(ctx, func(id string) bool { return eligible[id] }); err != nil {
		c.recordFailure(ctx, by, op, err)
		return "", node.MembershipErrorf(node.CannotLead, "leadership transfer failed: %v", err)
	}
	return c.awaitNewLeader(ctx, startTerm)
}

func joinReasons(reasons []string) string {
	if len(reasons) == 0 {
		return "there is no other voter"
	}
	return strings.Join(reasons, "; ")
}

// awaitNewLeader waits until another node is the leader, and returns that node's ID, or "" after
// newLeaderTimeout. startTerm is the Raft term in which the transfer began. It is an
// error if this node is elected again in a later term.
func (c *Cluster) awaitNewLeader(ctx context.Context, startTerm uint64) (leader string, err error) {
	ctx, cancel := context.WithTimeout(ctx, newLeaderTimeout)
	defer cancel()
	for {
		switch s := c.protocol.node.Status(); {
		case s.Term > startTerm && s.ElectedID == s.NodeID:
			return "", node.MembershipErrorf(node.CannotLead, "%s was elected again", s.NodeID)
		case s.LeaderID != "" && s.LeaderID != s.NodeID:
			return s.LeaderID, nil
		}
		if sleep.For(ctx, reconcileInterval/5) != nil {
			return "", nil
		}
	}
}
