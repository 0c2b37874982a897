package membership

import (
	"fmt"

	"github.com/keysteward/keysteward/node"
)

// leaderView is what a leader knows when it decides a join request.
type leaderView struct {
	clusterID string
	// previousClusterID is set if a backup of another cluster was restored into this one. It is the
	// ID that this cluster had before the restore. Nodes that have been unreachable since the
	// restore still use this ID.
	previousClusterID string
	config            node.Configuration
	// level is the cluster's feature level.
	level uint32
	// initialMembers are the nodes that bootstrap the cluster. These nodes, and nodes that match
	// pattern, can join without an operator.
	initialMembers []Peer
	pattern        Pattern
	// replicaCount is the configured number of replicas. It is negative if unknown.
	replicaCount int
	// ordinal is [Scale.Ordinal]. It is nil if the number of replicas is not managed.
	ordinal func(name string) (int, bool)
	// invited is true if an operator is adding the node, or if its old ID has just been removed.
	invited bool
	// alive has the IDs of this leader and of the members that answered its last query.
	alive map[string]bool
	// sealed has the IDs of the sealed members, and brokenLinks the links between voters that seem
	// broken. Only [peerProtocol.refreshAlive] sets them.
	sealed      map[string]bool
	brokenLinks []node.BrokenLink
}

// joinAction is the change of the Raft configuration that a join request needs. The zero value
// means none.
type joinAction struct {
	// remove is the ID that the joining node had before it lost its disk. That member must be
	// removed before the node is added.
	remove string
	add    bool
}

const maxMembers = 9

// decideJoin decides about a join request. It does not verify the node's address, so the caller
// must do that before it acts.
func (c *leaderView) decideJoin(q joinRequest) (joinAnswer, joinAction) {
	answer := func(v verdict, format string, args ...any) (joinAnswer, joinAction) {
		return joinAnswer{Verdict: v, ClusterID: c.clusterID, Detail: fmt.Sprintf(format, args...)}, joinAction{}
	}
	m, member := c.config.Find(q.ID)
	switch {
	case q.ClusterID != "" && q.ClusterID != c.clusterID && q.ClusterID != c.previousClusterID:
		return answer(verdictOtherCluster, "%s has data of cluster %s, but this is cluster %s",
			q.ID, q.ClusterID, c.clusterID)
	case member && m.Address != q.Raft:
		return answer(verdictRefused,
			"%s is a member at %s, not at %s: if it has moved, run keysteward cluster join %[3]s",
			q.ID, m.Address, q.Raft)
	case member:
		return answer(verdictMember, "")
	case q.HasState && !q.Joining && q.ClusterID == "":
		return answer(verdictOtherCluster,
			"%s is not a member of cluster %s and has data of an unknown cluster", q.ID, c.clusterID)
	case q.HasState && !q.Joining:
		return answer(verdictRemoved, "%s is no longer a member of cluster %s", q.ID, c.clusterID)
	case !c.canJoin(q):
		return answer(verdictRefused, "%s at %s is not in --peers and does not match the naming pattern of the "+
			"peers (name-N): an operator must add it (keysteward cluster join %s)", q.Name, q.Raft, q.Raft)
	case !c.withinReplicas(q.Name):
		return answer(verdictWait, "%s exceeds the configured number of replicas, %d", q.Name, c.replicaCount)
	case q.ClusterID == "":
		return answer(verdictInvited, "")
	}
	return c.decideAddition(q)
}

// decideAddition decides how to add a node that is allowed to join. It checks the node's feature
// level, and compares the node's name and address with the existing members.
func (c *leaderView) decideAddition(q joinRequest) (joinAnswer, joinAction) {
	answer := func(v verdict, format string, args ...any) (joinAnswer, joinAction) {
		return joinAnswer{Verdict: v, ClusterID: c.clusterID, Detail: fmt.Sprintf(format, args...)}, joinAction{}
	}
	if q.FeatureLevel < c.level {
		return answer(verdictRefused, "%s supports feature level %d, but the cluster uses %d: upgrade the node first",
			q.ID, q.FeatureLevel, c.level)
	}
	for _, m := range c.config.Members {
		sameName := m.Name() == q.Name
		sameAddress := m.Address == q.Raft
		switch {
		case sameName && !sameAddress:
			return answer(verdictRefused,
				"member %s at %s has the same name as the joining node %s at %s: if the member's disk is lost, run "+
					"keysteward cluster remove %[1]s",
				m.ID, m.Address, q.ID, q.Raft)
		case sameAddress && !sameName:
			return answer(verdictRefused, "%s already uses the address %s", m.ID, m.Address)
		case sameAddress:
			if problem := c.removalProblem(m); problem != "" {
				return answer(verdictWait, "%s must be removed first: %s", m.ID, problem)
			}
			return joinAnswer{Verdict: verdictAdded, ClusterID: c.clusterID}, joinAction{remove: m.ID, add: true}
		}
	}
	if len(c.config.Members) >= maxMembers {
		return answer(verdictRefused, "the cluster already has %d members, which is the maximum", len(c.config.Members))
	}
	return joinAnswer{Verdict: verdictAdded, ClusterID: c.clusterID}, joinAction{add: true}
}

// canJoin reports whether a node is allowed to join. That is the case if an operator is adding the
// node, if the node is listed in --peers or matches the naming pattern of that list, or if it has
// the name and address of a member.
func (c *leaderView) canJoin(q joinRequest) bool {
	p := Peer{Name: q.Name, Raft: q.Raft}
	if c.invited || c.pattern.Matches(p) {
		return true
	}
	for _, f := range c.initialMembers {
		if f == p {
			return true
		}
	}
	for _, m := range c.config.Members {
		if m.Name() == q.Name && m.Address == q.Raft {
			return true
		}
	}
	return false
}

func (c *leaderView) withinReplicas(name string) bool {
	if c.replicaCount < 0 || c.ordinal == nil {
		return true
	}
	i, ok := c.ordinal(name)
	return !ok || i < c.replicaCount
}

// removalProblem returns why a member cannot be removed now. After the removal, a majority of the
// remaining voters must be reachable, or the cluster could not commit anything.
func (c *leaderView) removalProblem(m node.Member) string {
	if !m.Voter {
		return ""
	}
	remaining := c.config.Without(m.ID)
	alive := 0
	for _, r := range remaining.Members {
		if r.Voter && c.alive[r.ID] {
			alive++
		}
	}
	if voters := remaining.Voters(); alive < voters/2+1 {
		return fmt.Sprintf("only %d of the other %d voters answer, which is not a majority", alive, voters)
	}
	return ""
}

// promotionProblem returns why a member cannot become a voter yet. A voter that lags or does not
// answer would enlarge the quorum without helping to reach it. id and err are the result of
// querying the member's address, and commit is the leader's commit index at that time.
func (c *leaderView) promotionProblem(m node.Member, id Identity, err error, commit uint64) string {
	switch {
	case err != nil:
		return describeFailure(err)
	case id.ID != m.ID:
		return fmt.Sprintf("does not answer: another node, %s, is at its address %s", id.ID, m.Address)
	case id.ClusterID != c.clusterID:
		return "has not yet recorded that it belongs to cluster " + c.clusterID
	case id.Applied+node.MaxPromotionLag < commit:
		return fmt.Sprintf("is %d log entries behind", commit-id.Applied)
	}
	return ""
}

// leadershipProblem returns why a member should not become the leader. id and err are the result of
// querying the member's address.
func leadershipProblem(m node.Member, id Identity, err error) string {
	switch {
	case !m.Voter:
		return "is a non-voting member"
	case err != nil:
		return describeFailure(err)
	case id.ID != m.ID:
		return fmt.Sprintf("lost its disk: %s now answers at its address %s", id.ID, m.Address)
	case id.Sealed:
		return "is sealed: it has no usable key-encryption key"
	case id.LowDisk:
		return "has too little free disk space"
	case id.Unfit:
		return "should not lead: see its /readyz"
	}
	return ""
}
