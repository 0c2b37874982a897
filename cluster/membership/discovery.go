package membership

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	discoveryInterval = 500 * time.Millisecond
	// noLeaderDelay is how long a member must be without a leader before it investigates the reason.
	noLeaderDelay = 2 * time.Second
)

// rolloutAdvisor is an optional part of a [Scale].
type rolloutAdvisor interface {
	// RolloutAdvice says how to continue a stalled update of the replicas. It is empty if there is none.
	RolloutAdvice() string
}

type discovery struct {
	*peers
	// noLeaderSince is when this node noticed that it has no leader. It is zero while there is a leader.
	noLeaderSince time.Time
	// notMember is true if another member has answered that this node is not a member.
	notMember bool
	// others caches the last answers from the nodes that are not listed in --peers but match its naming pattern.
	others   []probeResult
	othersAt time.Time
}

// discover bootstraps or joins the cluster. After that, it reports the reason whenever this node has no leader. It runs
// until the context ends.
func discover(ctx context.Context, p *peers) error {
	s := &discovery{peers: p}
	for {
		reason, err := s.step(ctx)
		if err != nil {
			return err
		}
		reason = s.withRolloutAdvice(reason)
		if ctx.Err() == nil && p.report.set(reason) && reason != "" {
			p.log.Info("no working cluster found", "reason", reason)
		}
		wait := discoveryInterval
		if !p.node.HasState() {
			wait = bootstrapInterval
		}
		if err := sleep.For(ctx, wait); err != nil {
			return err
		}
	}
}

// withRolloutAdvice appends the remedy if a stalled update can be why this node waits.
func (s *discovery) withRolloutAdvice(reason string) string {
	advisor, ok := s.scale.(rolloutAdvisor)
	if !ok || reason == "" {
		return reason
	}
	advice := advisor.RolloutAdvice()
	// A step can repeat the previous reason, which has the advice already.
	if advice == "" || strings.HasSuffix(reason, advice) {
		return reason
	}
	return reason + ". " + advice
}

// step makes one attempt to bootstrap the cluster, join it, or find out why it has no leader. It returns a description of
// what this node is waiting for.
func (s *discovery) step(ctx context.Context) (waiting string, err error) {
	config, err := s.node.Configuration()
	if err != nil {
		return "", nil //nolint:nilerr // the node is closing
	}
	self, member := config.Find(s.node.ID())
	led := s.node.Status().ElectedID != ""
	switch {
	case member && self.Voter:
		if err := s.node.RecordJoined(); err != nil {
			return "", err
		}
		return s.noLeaderReason(ctx, config, led), nil
	case member && led:
		return "non-voting member: catching up", nil
	case !s.node.HasState() && s.isFounder():
		return s.bootstrap(ctx)
	case !s.node.HasState():
		s.probeOthers(ctx, s.replicaCount(ctx))
	}
	return s.requestJoin(ctx, config)
}

// noLeaderReason returns why this member has no leader.
func (s *discovery) noLeaderReason(ctx context.Context, config node.Configuration, led bool) string {
	if led {
		s.noLeaderSince = time.Time{}
		return ""
	}
	if s.noLeaderSince.IsZero() {
		s.noLeaderSince = time.Now()
	}
	if time.Since(s.noLeaderSince) < noLeaderDelay {
		return s.report.get() // It is too early to investigate, so keep reporting the previous reason.
	}
	if reason, err := s.requestJoin(ctx, config); err == nil && s.notMember {
		return reason
	}
	return s.missingMembers(ctx, config)
}

// missingMembers describes members that are unreachable or lost their disks.
func (s *discovery) missingMembers(ctx context.Context, config node.Configuration) string {
	list := s.moveNotes(config)
	lost := 0
	silent := 0
	for _, m := range config.Members {
		if m.ID == s.node.ID() {
			continue
		}
		id, err := s.identity(ctx, m.Address)
		switch {
		case err != nil:
			list = append(list, fmt.Sprintf("%s at %s %s", m.ID, m.Address, describeFailure(err)))
			silent++
		case id.ID != m.ID && id.Name != m.Name():
			list = append(list, fmt.Sprintf("%s is no longer at %s, %s is: give its new address in --peers", m.ID, m.Address, id.ID))
		case id.ID != m.ID:
			list = append(list, fmt.Sprintf("%s lost its disk: %s is at %s", m.ID, id.ID, m.Address))
			lost++
		default:
			continue
		}
	}
	if len(list) == 0 {
		return ""
	}
	voters := config.Voters()
	reason := "no leader: " + strings.Join(list, "; ")
	if lost > voters-(voters/2+1) {
		reason += fmt.Sprintf("; %d of %d voters lost their disks, and with them the quorum: bring the disks back or, "+
			"if they are permanently lost, see keysteward cluster recover --help", lost, voters)
	}
	return reason
}

// requestJoin sends join requests to all nodes listed in --peers and to all known members.
func (s *discovery) requestJoin(ctx context.Context, config node.Configuration) (waiting string, err error) {
	s.notMember = false
	q := joinRequest{
		ID: s.node.ID(), Name: s.node.Name(), Raft: s.address, HasState: s.node.HasState(), Joining: s.node.Joining(),
		ClusterID: s.node.ClusterID(), FeatureLevel: fsm.FeatureLevel,
	}
	answers, heard := s.askToJoin(ctx, config, q)
	answers, err = ofOneCluster(answers, q.ClusterID)
	if err != nil {
		return "cannot join: " + err.Error(), nil //nolint:nilerr // The node waits for the operator.
	}
	for _, a := range answers {
		reason, decided, err := s.handleAnswer(q, a)
		if err != nil || decided {
			return reason, err
		}
		if reason != "" && !slices.Contains(heard, reason) {
			heard = append(heard, reason)
		}
	}
	return "cannot join: " + strings.Join(heard, "; "), nil
}

// askToJoin goes on until the leader of this node's own cluster has answered, because any address may now be another cluster's. It
// also returns why nodes did not answer.
func (s *discovery) askToJoin(ctx context.Context, config node.Configuration, q joinRequest) (answers []joinAnswer, failures []string) {
	asked := map[string]bool{s.address: true}
	for todo := s.joinAddresses(config); len(todo) > 0; todo = todo[1:] {
		address := todo[0]
		if asked[address] {
			continue
		}
		asked[address] = true
		a, err := s.join(ctx, address, q)
		if err != nil {
			failures = append(failures, "the node at "+address+" "+describeFailure(err))
			continue
		}
		answers = append(answers, a)
		if a.isDecision() && q.ClusterID != "" && a.Verdict != verdictOther {
			break
		}
		if a.Leader != "" {
			todo = append(todo, a.Leader)
		}
	}
	return answers, failures
}

func (a joinAnswer) isDecision() bool {
	return a.Verdict != verdictNoLeader && a.Verdict != verdictEmpty
}

// ofOneCluster drops the answers of other clusters. A node that has a cluster listens to another one only if no node of its own answers.
// One that has none follows the cluster that most nodes name.
func ofOneCluster(answers []joinAnswer, own string) ([]joinAnswer, error) {
	if own != "" {
		isForeign := func(a joinAnswer) bool { return a.Verdict == verdictOther }
		if slices.ContainsFunc(answers, func(a joinAnswer) bool { return a.ClusterID != "" && !isForeign(a) }) {
			return slices.DeleteFunc(answers, isForeign), nil
		}
		return answers, nil
	}
	nodes := map[string]int{}
	for _, a := range answers {
		if a.ClusterID != "" {
			nodes[a.ClusterID]++
		}
	}
	ids := slices.SortedFunc(maps.Keys(nodes), func(a, b string) int { return cmp.Or(nodes[b]-nodes[a], cmp.Compare(a, b)) })
	if len(ids) > 1 && nodes[ids[0]] == nodes[ids[1]] {
		named := strings.Join(ids, " and ")
		return nil, fmt.Errorf("the addresses in --peers lead to the clusters %s: correct them, or stop the wrong nodes", named)
	}
	return slices.DeleteFunc(answers, func(a joinAnswer) bool { return a.ClusterID != "" && a.ClusterID != ids[0] }), nil
}

func (s *discovery) joinAddresses(config node.Configuration) (list []string) {
	for _, f := range s.founders {
		list = append(list, f.Raft)
	}
	for _, m := range config.Members {
		list = append(list, m.Address)
	}
	for _, n := range s.others {
		if n.hasState() {
			list = append(list, n.Raft)
		}
	}
	return list
}

// handleAnswer acts on another node's answer to this node's join request. It returns a text that tells the operator what this
// node is waiting for. If decided is true, no other node needs to be asked.
func (s *discovery) handleAnswer(q joinRequest, a joinAnswer) (reason string, decided bool, err error) {
	switch a.Verdict {
	case verdictInvited:
		s.log.Info("joining cluster", "cluster", a.ClusterID)
		return "joining cluster " + a.ClusterID, true, s.node.RecordJoining(a.ClusterID)
	case verdictAdded, verdictMember:
		return "member of cluster " + a.ClusterID + ": waiting for its leader", true, nil
	case verdictRemoved:
		s.notMember = true
		return fmt.Sprintf("this node was removed from cluster %s: %s. Its data is unchanged. To add it again as a new member, stop it, "+
			"delete its data folder (its volume) and start it", a.ClusterID, a.Detail), true, nil
	case verdictOther:
		s.notMember = true
		return fmt.Sprintf("%s. Nothing was changed. To discard this node's data%s, stop it and delete its data folder (its volume)",
			a.Detail, ofCluster(q.ClusterID)), true, nil
	case verdictRefused:
		return "rejected: " + a.Detail, true, nil
	case verdictWait:
		return "waiting to join: " + a.Detail, true, nil
	case verdictNoLeader, verdictEmpty:
	}
	return a.Detail, false, nil
}

func ofCluster(id string) string {
	if id == "" {
		return ""
	}
	return " of cluster " + id
}
