package membership

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/failpoint"
)

// Tests stop a leader at these points while it adds a member.
const (
	PointBeforeRemoval   failpoint.Name = "join-before-removal"
	PointAfterRemoval    failpoint.Name = "join-after-removal"
	PointBeforePromotion failpoint.Name = "join-before-promotion"
)

// handleJoin decides about a join request and acts on it. Each step makes one change to the Raft
// configuration, and tells Raft the index of the configuration that the decision was based on. If
// two changes run concurrently, Raft therefore rejects one of them. A node repeats its request
// until it is a voter, so the next leader completes what this leader leaves unfinished.
func (p *peerProtocol) handleJoin(ctx context.Context, q joinRequest) joinAnswer {
	if a, decided := p.answerAsFollower(q); decided {
		return a
	}
	// Replacing a member takes two rounds: the first removes its old ID, and the second adds the
	// new one.
	for round := range 2 {
		c, err := p.currentView(ctx)
		if err != nil {
			return joinAnswer{Verdict: verdictWait, Detail: err.Error()}
		}
		// The old ID has shown that the node may join, even if --peers does not have it.
		c.invited = round > 0
		a, action := c.decideJoin(q)
		if action == (joinAction{}) {
			return a
		}
		if problem := p.verifyAddress(ctx, q); problem != "" {
			return joinAnswer{Verdict: verdictWait, ClusterID: c.clusterID, Detail: problem}
		}
		if action.remove == "" {
			return p.addNonvoter(q, c)
		}
		failpoint.Reach(PointBeforeRemoval)
		p.log.Warn("replacing member after disk loss", "old", action.remove, "new", q.ID)
		if err := p.removeMember(ctx, action.remove, c); err != nil {
			return joinAnswer{Verdict: verdictWait, ClusterID: c.clusterID, Detail: err.Error()}
		}
		failpoint.Reach(PointAfterRemoval)
	}
	return joinAnswer{Verdict: verdictWait, Detail: "the Raft configuration changed during the request"}
}

func (p *peerProtocol) addNonvoter(q joinRequest, c *leaderView) joinAnswer {
	if err := p.node.AddNonvoter(q.ID, q.Raft, c.config.Index); err != nil {
		return joinAnswer{Verdict: verdictWait, ClusterID: c.clusterID, Detail: err.Error()}
	}
	p.log.Info("non-voting member added", "node", q.ID, "address", q.Raft)
	return joinAnswer{Verdict: verdictAdded, ClusterID: c.clusterID}
}

// removeMember removes a member, unless too few of the other members answer right now. A Raft
// configuration takes effect before it is committed. Without the check, a leader that has just lost
// its majority would be left with a change that it cannot complete.
func (p *peerProtocol) removeMember(ctx context.Context, id string, c *leaderView) error {
	p.refreshAlive(ctx, c)
	member, _ := c.config.Find(id)
	if problem := c.removalProblem(member); problem != "" {
		return node.MembershipErrorf(node.QuorumAtRisk, "cannot remove %s: %s", id, problem)
	}
	if err := p.node.Remove(id, c.config.Index); err != nil {
		return err
	}
	return p.deleteRecord(ctx, id)
}

// deleteRecord deletes the replicated record with the member's API address and deposit settings.
func (p *peerProtocol) deleteRecord(ctx context.Context, id string) error {
	_, err := p.node.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller("members"),
		Body:   fsmpb.BodyOf(&fsmpb.RemoveMember{NodeId: id}),
	})
	if err != nil {
		return fmt.Errorf("delete the record of %s: %w", id, err)
	}
	return nil
}

// answerAsFollower answers a join request if this node does not lead. On the leader, decided is
// false.
func (p *peerProtocol) answerAsFollower(q joinRequest) (a joinAnswer, decided bool) {
	status := p.node.Status()
	if status.IsLeader {
		return a, false
	}
	a.ClusterID = p.node.ClusterID()
	switch {
	case !p.node.HasState():
		a.Detail = p.node.ID() + " has no data either"
		a.Verdict = verdictEmpty
	case q.ClusterID != "" && a.ClusterID != "" && q.ClusterID != a.ClusterID &&
		q.ClusterID != p.node.View().Meta().GetRestore().GetReplacedCluster():
		a.Verdict = verdictOtherCluster
		a.Detail = fmt.Sprintf("%s has data of cluster %s, but %s has data of cluster %s",
			q.ID, q.ClusterID, p.node.ID(), a.ClusterID)
	default:
		a.Verdict = verdictNoLeader
		for _, peer := range status.Peers {
			if peer.ID == status.LeaderID {
				a.Leader = peer.Raft
			}
		}
		a.Detail = p.report.currentReason()
		if a.Detail == "" && a.Leader == "" {
			a.Detail = p.node.ID() + " knows no leader"
		}
	}
	return a, true
}

func (p *peerProtocol) currentView(ctx context.Context) (*leaderView, error) {
	status := p.node.Status()
	c := &leaderView{
		previousClusterID: p.node.View().Meta().GetRestore().GetReplacedCluster(),
		clusterID:         p.node.View().Meta().GetClusterId(),
		level:             p.node.View().Meta().GetFeatureLevel(),
		initialMembers:    p.initialMembers,
		pattern:           p.pattern,
		replicaCount:      -1,
		alive:             map[string]bool{p.node.ID(): true},
	}
	if c.clusterID == "" || !status.IsLeader {
		return nil, node.ErrNotLeader
	}
	for _, peer := range status.Peers {
		if peer.Lag >= 0 && !peer.Silent && !peer.DiskHangs {
			// The peer has answered the last query, and can write.
			c.alive[peer.ID] = true
		}
	}
	if p.scale != nil {
		c.ordinal = p.scale.Ordinal
		if n, err := p.scale.Wanted(ctx); err == nil {
			c.replicaCount = n
		}
	}
	var err error
	c.config, err = p.node.Configuration()
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	return c, nil
}

// verifyAddress checks that the joining node itself answers at its address. If the node that is
// being replaced still answers there, the membership must not change.
func (p *peerProtocol) verifyAddress(ctx context.Context, q joinRequest) (problem string) {
	id, err := p.fetchIdentity(ctx, q.Raft)
	switch {
	case err != nil:
		return fmt.Sprintf("%s at %s %s", q.ID, q.Raft, describeFailure(err))
	case id.ID != q.ID:
		return fmt.Sprintf("%s cannot join: node %s answers at its address %s instead", q.ID, id.ID, q.Raft)
	}
	return ""
}
