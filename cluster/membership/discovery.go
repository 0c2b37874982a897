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
	// noLeaderDelay is how long a member must be without a leader before it investigates the
	// reason.
	noLeaderDelay = 2 * time.Second
)

// rolloutAdvisor is an optional part of a [Scale].
type rolloutAdvisor interface {
	// RolloutAdvice says how to continue a stalled update of the replicas. It returns "" if no
	// update is stalled.
	RolloutAdvice() string
}

// discovery is the state of the loop in [discover], which finds a working cluster for this node.
type discovery struct {
	*peerProtocol
	// noLeaderSince is when this node noticed that it has no leader. It is zero while there is a
	// leader.
	noLeaderSince time.Time
	// notMember is true if another member has answered that this node is not a member.
	notMember bool
	// others caches the last answers from the nodes that are not listed in --peers but match its
	// naming pattern.
	others   []probeResult
	othersAt time.Time
}

// discover bootstraps or joins the cluster. After that, it reports the reason whenever this node
// has no leader. It runs until the context ends.
func discover(ctx context.Context, p *peerProtocol) error {
	d := &discovery{peerProtocol: p}
	for {
		reason, err := d.step(ctx)
		if err != nil {
			return err
		}
		reason = d.withRolloutAdvice(reason)
		if ctx.Err() == nil && p.report.setReason(reason) && reason != "" {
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

// withRolloutAdvice appends the advice for a stalled update of the replicas to reason, because such
// an update can be why this node waits.
func (d *discovery) withRolloutAdvice(reason string) string {
	advisor, ok := d.scale.(rolloutAdvisor)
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

// step makes one attempt to bootstrap the cluster, join it, or find out why it has no leader. It
// returns a description of what this node is waiting for.
func (d *discovery) step(ctx context.Context) (waiting string, err error) {
	config, err := d.node.Configuration()
	if err != nil {
		return "", nil //nolint:nilerr // the node is closing
	}
	self, member := config.Find(d.node.ID())
	hasLeader := d.node.Status().ElectedID != ""
	switch {
	case member && self.Voter:
		if err := d.node.RecordJoined(); err != nil {
			return "", err
		}
		if obstacle := d.startObstacle(config, self); obstacle != nil {
			return obstacle.Error(), nil //nolint:nilerr // the obstacle is a reason to wait, not a failure
		}
		return d.noLeaderReason(ctx, config, hasLeader), nil
	case member && hasLeader:
		return "non-voting member: catching up", nil
	case !d.node.HasState() && d.isInitialMember():
		return d.bootstrap(ctx)
	case !d.node.HasState():
		d.probeOthers(ctx, d.replicaCount(ctx))
	}
	return d.requestJoin(ctx, config)
}

// noLeaderReason returns why this member has no leader.
func (d *discovery) noLeaderReason(ctx context.Context, config node.Configuration, hasLeader bool) string {
	if hasLeader {
		d.noLeaderSince = time.Time{}
		return ""
	}
	if d.noLeaderSince.IsZero() {
		d.noLeaderSince = time.Now()
	}
	if time.Since(d.noLeaderSince) < noLeaderDelay {
		// It is too early to investigate, so keep reporting the previous reason.
		return d.report.currentReason()
	}
	if reason, err := d.requestJoin(ctx, config); err == nil && d.notMember {
		return reason
	}
	return d.missingMembers(ctx, config)
}

// missingMembers describes members that are unreachable or lost their disks.
func (d *discovery) missingMembers(ctx context.Context, config node.Configuration) string {
	list := d.moveNotes(config)
	lost := 0
	for _, m := range config.Members {
		if m.ID == d.node.ID() {
			continue
		}
		id, err := d.fetchIdentity(ctx, m.Address)
		switch {
		case err != nil:
			list = append(list, fmt.Sprintf("%s at %s %s", m.ID, m.Address, describeFailure(err)))
		case id.ID != m.ID && id.Name != m.Name():
			list = append(list, fmt.Sprintf(
				"%s is no longer at %s, where %s now answers: give the member's new address in --peers",
				m.ID, m.Address, id.ID))
		case id.ID != m.ID:
			list = append(
				list,
				fmt.Sprintf("%s lost its disk: %s now answers at its address %s", m.ID, id.ID, m.Address),
			)
			lost++
		}
	}
	if len(list) == 0 {
		return ""
	}
	voters := config.Voters()
	reason := "no leader: " + strings.Join(list, "; ")
	if lost > voters-(voters/2+1) {
		reason += fmt.Sprintf("; %d of %d voters lost their disks, so the quorum is lost: bring the disks back or, "+
			"if they are permanently lost, see keysteward cluster recover --help", lost, voters)
	}
	return reason
}

// requestJoin sends join requests to all nodes listed in --peers and to all known members.
func (d *discovery) requestJoin(ctx context.Context, config node.Configuration) (waiting string, err error) {
	d.notMember = false
	q := joinRequest{
		ID: d.node.ID(), Name: d.node.Name(), Raft: d.address, HasState: d.node.HasState(), Joining: d.node.Joining(),
		ClusterID: d.node.ClusterID(), FeatureLevel: fsm.FeatureLevel,
	}
	answers, failures := d.askToJoin(ctx, config, q)
	answers, err = keepOneCluster(answers, q.ClusterID)
	if err != nil {
		return "cannot join: " + err.Error(), nil //nolint:nilerr // The node waits for the operator.
	}
	reasons := slices.Clone(failures)
	for _, a := range answers {
		reason, decided, err := d.handleAnswer(q, a)
		if err != nil || decided {
			return reason, err
		}
		if reason != "" && !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	foundCluster := slices.ContainsFunc(answers, func(a joinAnswer) bool { return a.Verdict != verdictEmpty })
	onlyEmptyNodes := !foundCluster && len(failures) == 0
	if d.invited && !q.HasState && onlyEmptyNodes {
		reasons = append(reasons, invitedObjection)
	}
	return "cannot join: " + strings.Join(reasons, "; "), nil
}

// askToJoin sends the join request to one address after another. Any of the addresses may now
// belong to another cluster, so askToJoin stops early only when the leader of this node's own
// cluster has answered. failures says why nodes did not answer.
func (d *discovery) askToJoin(
	ctx context.Context, config node.Configuration, q joinRequest,
) (answers []joinAnswer, failures []string) {
	asked := map[string]bool{d.address: true}
	for todo := d.joinAddresses(config); len(todo) > 0; todo = todo[1:] {
		address := todo[0]
		if asked[address] {
			continue
		}
		asked[address] = true
		a, err := d.sendJoinRequest(ctx, address, q)
		if err != nil {
			failures = append(failures, "the node at "+address+" "+describeFailure(err))
			continue
		}
		answers = append(answers, a)
		if a.isDecision() && q.ClusterID != "" && a.Verdict != verdictOtherCluster {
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

// keepOneCluster drops the answers of other clusters. own is this node's cluster ID. If it is set,
// the answers of other clusters are kept only if no node of that cluster has answered. If it is
// empty, this node chooses the cluster that most answers name, and a tie is an error.
func keepOneCluster(answers []joinAnswer, own string) ([]joinAnswer, error) {
	if own != "" {
		isForeign := func(a joinAnswer) bool { return a.Verdict == verdictOtherCluster }
		if slices.ContainsFunc(answers, func(a joinAnswer) bool { return a.ClusterID != "" && !isForeign(a) }) {
			return slices.DeleteFunc(answers, isForeign), nil
		}
		return answers, nil
	}
	answersByCluster := map[string]int{}
	for _, a := range answers {
		if a.ClusterID != "" {
			answersByCluster[a.ClusterID]++
		}
	}
	ids := slices.SortedFunc(maps.Keys(answersByCluster), func(a, b string) int {
		return cmp.Or(answersByCluster[b]-answersByCluster[a], cmp.Compare(a, b))
	})
	if len(ids) > 1 && answersByCluster[ids[0]] == answersByCluster[ids[1]] {
		return nil, fmt.Errorf(
			"the addresses in --peers belong to different clusters (%s): "+
				"correct the addresses, or stop the wrong nodes",
			strings.Join(ids, " and "))
	}
	return slices.DeleteFunc(answers, func(a joinAnswer) bool {
		return a.ClusterID != "" && a.ClusterID != ids[0]
	}), nil
}

func (d *discovery) joinAddresses(config node.Configuration) (list []string) {
	for _, f := range d.initialMembers {
		list = append(list, f.Raft)
	}
	for _, m := range config.Members {
		list = append(list, m.Address)
	}
	for _, n := range d.others {
		if n.hasState() {
			list = append(list, n.Raft)
		}
	}
	return list
}

// handleAnswer acts on another node's answer to this node's join request. It returns a text that
// tells the operator what this node is waiting for. If decided is true, no other node needs to be
// asked.
func (d *discovery) handleAnswer(q joinRequest, a joinAnswer) (reason string, decided bool, err error) {
	switch a.Verdict {
	case verdictInvited:
		d.log.Info("joining cluster", "cluster", a.ClusterID)
		return "joining cluster " + a.ClusterID, true, d.node.RecordJoining(a.ClusterID)
	case verdictAdded, verdictMember:
		return "member of cluster " + a.ClusterID + ": waiting for its leader", true, nil
	case verdictRemoved:
		d.notMember = true
		d.node.RecordRemoved()
		return fmt.Sprintf("this node was removed from cluster %s: %s. Its data is unchanged. "+
			"To add it again as a new member, stop it, delete its data folder (its volume) and start it",
			a.ClusterID, a.Detail), true, nil
	case verdictOtherCluster:
		d.notMember = true
		return fmt.Sprintf(
			"%s. Nothing was changed. To discard this node's data%s, stop it and delete its data folder (its volume)",
			a.Detail, clusterSuffix(q.ClusterID)), true, nil
	case verdictRefused:
		return "rejected: " + a.Detail, true, nil
	case verdictWait:
		return "waiting to join: " + a.Detail, true, nil
	case verdictNoLeader, verdictEmpty:
	}
	return a.Detail, false, nil
}

func clusterSuffix(id string) string {
	if id == "" {
		return ""
	}
	return " of cluster " + id
}
