package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// Before a node without state bootstraps a cluster, it surveys the other nodes to make sure that no
// cluster exists yet.

// probeResult is a node's answer to an identity request, or the error of that request.
type probeResult struct {
	Peer
	id  Identity
	err error
}

func (n probeResult) hasState() bool { return n.err == nil && n.id.Name == n.Name && n.id.HasState }

// absent reports whether the node certainly does not exist: its host name does not resolve, or its
// host refused the connection.
func (n probeResult) absent() bool {
	return isUnknownName(n.err) || errors.Is(n.err, syscall.ECONNREFUSED)
}

func isUnknownName(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// unreachableIP reports whether the node's address is an IP address that could not be dialed. Such
// a node may not exist at all, if its address was only derived from the naming pattern. A DNS name
// is different: if it resolves, the node probably exists.
func (n probeResult) unreachableIP() bool {
	op, dialed := errors.AsType[*net.OpError](n.err)
	return net.ParseIP(n.host()) != nil && dialed && op.Op == "dial"
}

// replicaCount is the configured number of replicas.
type replicaCount struct {
	// managed is true if a number of replicas is configured. known is true if that number could be
	// read.
	managed bool
	known   bool
	n       int
	ordinal func(name string) (int, bool)
}

// includes reports whether a node is, or may be, one of the configured replicas.
func (r replicaCount) includes(name string) bool {
	if !r.managed {
		return false
	}
	i, ok := r.ordinal(name)
	return ok && (!r.known || i < r.n)
}

func (p *peerProtocol) replicaCount(ctx context.Context) replicaCount {
	if p.scale == nil {
		return replicaCount{}
	}
	n, err := p.scale.Wanted(ctx)
	return replicaCount{managed: true, known: err == nil, n: n, ordinal: p.scale.Ordinal}
}

// bootstrapSurvey is what a node without state has learned about the other nodes before it
// bootstraps a cluster.
type bootstrapSurvey struct {
	selfName, selfID string
	initialMembers   []probeResult
	// others has the answers of the nodes that are not listed in --peers but match its naming
	// pattern. hasPattern is false if that list has no naming pattern.
	others       []probeResult
	hasPattern   bool
	replicaCount replicaCount
}

// bootstrapDecision says what a node without state does after it has probed the other nodes: join
// an existing cluster, wait, or bootstrap. The fields are in order of priority, and the first one
// that is not empty decides.
type bootstrapDecision struct {
	// withState lists the nodes that already have state.
	withState []Peer
	// waiting is the reason why the cluster cannot be bootstrapped yet.
	waiting string
	// servers are the members with which to bootstrap the cluster.
	servers []raft.Server
}

func (s bootstrapSurvey) decide() (decision bootstrapDecision) {
	list := make([]Peer, len(s.initialMembers))
	for i, n := range s.initialMembers {
		list[i] = n.Peer
	}
	peerList := formatPeers(list)
	note := func(n probeResult, problem string) {
		// If a node has state, a cluster already exists. Joining it takes precedence over any
		// reason to wait.
		if n.hasState() {
			decision.withState = append(decision.withState, n.Peer)
		}
		if decision.waiting == "" {
			decision.waiting = problem
		}
	}
	for _, n := range s.initialMembers {
		note(n, s.initialMemberProblem(n, peerList))
		decision.servers = append(decision.servers, raft.Server{
			Suffrage: raft.Voter, ID: raft.ServerID(n.id.ID), Address: raft.ServerAddress(n.Raft),
		})
	}
	replicas := s.replicaCount
	hasMoreReplicas := replicas.managed && replicas.known && replicas.n > len(list)
	if hasMoreReplicas && !s.hasPattern && decision.waiting == "" {
		decision.waiting = fmt.Sprintf(
			"%d replicas are configured, but some are not in --peers, "+
				"and their addresses cannot be derived from their names",
			replicas.n)
	}
	for _, n := range s.others {
		note(n, s.otherProblem(n, peerList))
	}
	return decision
}

// initialMemberProblem returns why the bootstrap must wait for n, which is one of the nodes listed
// in --peers.
func (s bootstrapSurvey) initialMemberProblem(n probeResult, peerList string) string {
	switch {
	case n.err != nil:
		return fmt.Sprintf("%s at %s %s", n.Name, n.Raft, describeFailure(n.err))
	case n.Name == s.selfName && n.id.Name == n.Name && n.id.ID != s.selfID:
		return fmt.Sprintf("another node answers at %s, the address of this node", n.Raft)
	}
	return identityProblem(n, peerList)
}

func identityProblem(n probeResult, peerList string) string {
	switch {
	case n.id.Name != n.Name:
		return fmt.Sprintf("the node at %s has the name %q instead of %s", n.Raft, n.id.Name, n.Name)
	case n.id.Founders != peerList:
		return fmt.Sprintf("%s has different initial members in its --peers: %q", n.Name, n.id.Founders)
	}
	return ""
}

// otherProblem returns why the bootstrap must wait for a node that is not listed in --peers. Such a
// node could be a member of an existing cluster. If it is one of the configured replicas, it must
// answer. Any other node must either answer or be known not to exist.
func (s bootstrapSurvey) otherProblem(n probeResult, peerList string) string {
	replicas := s.replicaCount
	switch {
	case n.err == nil:
		return identityProblem(n, peerList)
	case replicas.includes(n.Name) && !replicas.known:
		return "the number of replicas is not known (yet), so a larger cluster may exist"
	case replicas.includes(n.Name):
		return fmt.Sprintf("%d replicas are configured, and %s at %s may be part of a cluster, but it %s",
			replicas.n, n.Name, n.Raft, describeFailure(n.err))
	case n.absent(), !replicas.managed && n.unreachableIP():
		return ""
	}
	return fmt.Sprintf("%s at %s may be part of a cluster, but it %s", n.Name, n.Raft, describeFailure(n.err))
}

func (d *discovery) runSurvey(ctx context.Context) bootstrapSurvey {
	replicas := d.replicaCount(ctx)
	survey := bootstrapSurvey{
		selfName: d.node.Name(), selfID: d.node.ID(), initialMembers: d.probe(ctx, d.initialMembers),
		others: d.others, hasPattern: d.pattern.valid, replicaCount: replicas,
	}
	if decision := survey.decide(); decision.waiting == "" && len(decision.withState) == 0 {
		// Bootstrapping needs current answers, so the cached ones are discarded.
		d.othersAt = time.Time{}
	}
	survey.others = d.probeOthers(ctx, replicas)
	return survey
}

// probeInterval limits how often this node probes for members that are not listed in --peers. Their
// addresses are guessed from the naming [Pattern], so most of them do not exist.
const probeInterval = time.Second

func (d *discovery) probeOthers(ctx context.Context, replicas replicaCount) []probeResult {
	if d.othersAt.IsZero() || time.Since(d.othersAt) >= probeInterval {
		d.others = d.probe(ctx, d.pattern.possibleMembers(d.initialMembers, replicas.n))
		d.ignoreSearchList(ctx, d.others)
		d.othersAt = time.Now()
	}
	return d.others
}

// confirmReplicas reads the number of replicas again, bypassing caches.
func (d *discovery) confirmReplicas(ctx context.Context, survey bootstrapSurvey) (problem string) {
	if d.scale == nil {
		return ""
	}
	n, err := d.scale.Confirmed(ctx)
	switch {
	case err != nil:
		return "cannot confirm the number of replicas: " + err.Error()
	case n != survey.replicaCount.n:
		return fmt.Sprintf("the number of replicas has just changed to %d", n)
	}
	return ""
}

func (p *peerProtocol) probe(ctx context.Context, list []Peer) []probeResult {
	results := make([]probeResult, len(list))
	var requests sync.WaitGroup
	for i, peer := range list {
		requests.Go(func() {
			results[i].Peer = peer
			results[i].id, results[i].err = p.fetchIdentity(ctx, peer.Raft)
		})
	}
	requests.Wait()
	return results
}

const maxOthers = 99

// possibleMembers lists possible members besides the initial members (the nodes listed in --peers).
// It builds their names and addresses from the pattern, counting up from the first initial member's
// ordinal. It covers replicaCount ordinals, but at least maxMembers and at most maxOthers.
func (p Pattern) possibleMembers(initialMembers []Peer, replicaCount int) (list []Peer) {
	if !p.valid {
		return nil
	}
	_, first, _ := splitOrdinal(initialMembers[0].Name)
	for i := first; i < first+max(maxMembers, min(replicaCount, maxOthers)); i++ {
		peer := Peer{Name: p.name + strconv.Itoa(i), Raft: net.JoinHostPort(p.before+strconv.Itoa(i)+p.after, p.port)}
		if !slices.Contains(initialMembers, peer) {
			list = append(list, peer)
		}
	}
	return list
}
