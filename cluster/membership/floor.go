package membership

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file decides when a cluster below [node.MinFeatureLevel] is raised to it. Any other raise
// waits for all members. This one needs only a majority of the voters, because this version could
// otherwise not work while one member is down. Members that lack the level exit when they apply it.

// firstLevelWait limits how long a new cluster waits for an initial member that has not reported
// its feature level. The cluster is not ready in the meantime.
const firstLevelWait = 30 * time.Second

// chooseLevel is the [node.LevelChooser]. A new cluster waits for all its initial members, because
// it would otherwise look ready while it still refuses the commands of the newest level.
func (p *peerProtocol) chooseLevel(ctx context.Context) (uint32, error) {
	members := p.askLevels(ctx)
	for p.isNewCluster() && commonFeatureLevel(members) == 0 && time.Since(p.firstLevelWaitStart()) < firstLevelWait {
		p.log.Debug("an initial member has not reported its feature level")
		if err := sleep.For(ctx, bootstrapInterval); err != nil {
			return 0, err
		}
		members = p.askLevels(ctx)
	}
	if err := checkMajoritySupportsFloor(members); err != nil {
		return 0, err
	}
	return max(p.allowedLevel(members), node.MinFeatureLevel), nil
}

// isNewCluster reports whether no member has been recorded yet.
func (p *peerProtocol) isNewCluster() bool {
	for range p.node.View().Members() {
		return false
	}
	return true
}

// askLevels returns the members with the feature levels that they report now. An earlier report can
// be from a program that has been replaced since. The level is 0 if a member does not answer, or
// cannot help to commit because its disk hangs.
func (p *peerProtocol) askLevels(ctx context.Context) []node.Peer {
	ctx, cancel := context.WithTimeout(ctx, queryInterval)
	defer cancel()
	members := p.node.Status().Peers
	var requests sync.WaitGroup
	for i := range members {
		m := &members[i]
		if m.ID == p.node.ID() {
			m.FeatureLevel = fsm.FeatureLevel
			continue
		}
		m.FeatureLevel = 0
		requests.Go(func() {
			if id, err := p.fetchIdentity(ctx, m.Raft); err == nil && id.ID == m.ID && !id.DiskHangs {
				m.FeatureLevel = id.FeatureLevel
			}
		})
	}
	requests.Wait()
	return members
}

// checkMajoritySupportsFloor fails unless the voters that would keep running after the raise are a
// majority.
func checkMajoritySupportsFloor(members []node.Peer) error {
	voters := 0
	var lacking []string
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if m.FeatureLevel < node.MinFeatureLevel {
			lacking = append(lacking, m.ID)
		}
	}
	if voters-len(lacking) > voters/2 {
		return nil
	}
	return fmt.Errorf(
		"%w, and raising it to %d needs a majority of the voters, but these are unreachable or older than 0.12.0: %s; stop all members and start them with this version, or upgrade to 0.12.0 first (docs/runbook.md#the-feature-level-is-too-low)",
		node.ErrBelowFloor,
		node.MinFeatureLevel,
		strings.Join(lacking, ", "),
	)
}

// replaceLeaderBelowFloor makes this node stand for election while a leader keeps the cluster below
// the floor although a majority supports it. Such a leader runs an older version, and would wait
// for all members. The function returns once the floor is reached, since the level never falls.
func replaceLeaderBelowFloor(ctx context.Context, p *peerProtocol) error {
	for checks := 0; p.node.View().Meta().GetFeatureLevel() < node.MinFeatureLevel; {
		if p.couldRaiseToFloor(ctx) {
			checks++
			// Stand at the 2nd, 4th, 8th, … check. At the first one, the leader may be about to raise
			// the level itself, and each lost election interrupts its clients.
			if checks > 1 && checks&(checks-1) == 0 {
				p.log.Warn("leader keeps the feature level too low: starting an election")
				p.node.StandForElection(ctx)
			}
		}
		// The jitter keeps members that have started together from splitting the vote.
		if err := sleep.For(ctx, checkInterval+rand.N(checkInterval)); err != nil { //nolint:gosec // no secret
			return err
		}
	}
	return nil
}

// couldRaiseToFloor reports whether this node follows a working leader below the floor, and would
// raise the level in its place.
func (p *peerProtocol) couldRaiseToFloor(ctx context.Context) bool {
	status := p.node.Status()
	votes := slices.ContainsFunc(status.Peers, func(m node.Peer) bool { return m.ID == status.NodeID && m.Voter })
	if !votes || status.LeaderID == "" || status.Sealed || !p.node.CaughtUp().OK {
		return false
	}
	return checkMajoritySupportsFloor(p.askLevels(ctx)) == nil && p.node.BelowFloor() != nil
}
