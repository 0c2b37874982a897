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

// probeResult is a node's answer to an identity request, or the error of that request.
type probeResult struct {
	Peer
	id  Identity
	err error
}

func (n probeResult) hasState() bool { return n.err == nil && n.id.Name == n.Name && n.id.HasState }

// absent reports whether the node certainly does not exist: its host name does not resolve, or its host refused the
// connection.
func (n probeResult) absent() bool {
	return isUnknownName(n.err) || errors.Is(n.err, syscall.ECONNREFUSED)
}

func isUnknownName(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// unreachableIP reports whether the node's address is an IP address that could not be dialed. Such a node may not exist at
// all, if its address was only derived from the naming pattern. A DNS name is different: if it resolves, the node probably
// exists.
func (n probeResult) unreachableIP() bool {
	op, dialled := errors.AsType[*net.OpError](n.err)
	return net.ParseIP(n.host()) != nil && dialled && op.Op == "dial"
}

// replicaCount is the configured number of replicas.
type replicaCount struct {
	// managed is true if a number of replicas is configured. known is true if that number could be read.
	managed bool
	known   bool
	n       int
	ordinal func(name string) (int, bool)
}

// includes reports whether a node is, or may be, one of the configured replicas.
func (w replicaCount) includes(name string) bool {
	if !w.managed {
		return false
	}
	i, ok := w.ordinal(name)
	return ok && (!w.known || i < w.n)
}

func (p *peers) replicaCount(ctx context.Context) replicaCount {
	if p.scale == nil {
		return replicaCount{}
	}
	n, err := p.scale.Wanted(ctx)
	return replicaCount{managed: true, known: err == nil, n: n, ordinal: p.scale.Ordinal}
}

// survey is what a node without state has learned about the other nodes before it bootstraps a cluster.
type survey struct {
	selfName, selfID string
	founders         []probeResult
	// others has the answers of the nodes that are not listed in --peers but match its naming pattern. hasPattern is false
	// if that list has no naming pattern.
	others       []probeResult
	hasPattern   bool
	replicaCount replicaCount
}

// bootstrapDecision says what a node without state does after it has probed the other nodes: join an existing cluster, wait,
// or bootstrap. The fields are in order of priority, and the first one that is not empty decides.
type bootstrapDecision struct {
	// withState lists the nodes that already have state.
	withState []Peer
	// waiting is the reason why the cluster cannot be bootstrapped yet.
	waiting string
	// servers are the members with which to bootstrap the cluster.
	servers []raft.Server
}

func (v survey) decide() (f bootstrapDecision) {
	list := make([]Peer, len(v.founders))
	for i, n := range v.founders {
		list[i] = n.Peer
	}
	known := describe(list)
	note := func(n probeResult, problem string) {
		// If a node has state, a cluster already exists. Joining it takes precedence over any reason to wait.
		if n.hasState() {
			f.withState = append(f.withState, n.Peer)
		}
		if f.waiting == "" {
			f.waiting = problem
		}
	}
	for _, n := range v.founders {
		note(n, v.founderProblem(n, known))
		f.servers = append(f.servers, raft.Server{
			Suffrage: raft.Voter, ID: raft.ServerID(n.id.ID), Address: raft.ServerAddress(n.Raft),
		})
	}
	if w := v.replicaCount; w.managed && w.known && w.n > len(list) && !v.hasPattern && f.waiting == "" {
		f.waiting = fmt.Sprintf("%d replicas are configured, but the addresses of those not in --peers cannot be derived from their names", w.n)
	}
	for _, n := range v.others {
		note(n, v.otherProblem(n, known))
	}
	return f
}

// founderProblem returns why the bootstrap must wait for n, which is one of the nodes listed in --peers.
func (v survey) founderProblem(n probeResult, known string) string {
	switch {
	case n.err != nil:
		return fmt.Sprintf("%s at %s %s", n.Name, n.Raft, describeFailure(n.err))
	case n.Name == v.selfName && n.id.Name == n.Name && n.id.ID != v.selfID:
		return fmt.Sprintf("another node answers at %s, the address of this node", n.Raft)
	}
	return identityProblem(n, known)
}

func identityProblem(n probeResult, known string) string {
	switch {
	case n.id.Name != n.Name:
		return fmt.Sprintf("the node at %s has the name %q instead of %s", n.Raft, n.id.Name, n.Name)
	case n.id.Founders != known:
		return fmt.Sprintf("%s has other founders in its --peers: %q", n.Name, n.id.Founders)
	}
	return ""
}

// otherProblem returns why the bootstrap must wait for a node that is not listed in --peers. Such a node could be a member
// of an existing cluster. If it is one of the configured replicas, it must answer. Any other node must either answer or be
// known not to exist.
func (v survey) otherProblem(n probeResult, known string) string {
	w := v.replicaCount
	switch {
	case n.err == nil:
		return identityProblem(n, known)
	case w.includes(n.Name) && !w.known:
		return "the number of replicas is not known (yet), so a larger cluster may exist"
	case w.includes(n.Name):
		return fmt.Sprintf("%d replicas are configured, and %s at %s, which may be part of a cluster, %s",
			w.n, n.Name, n.Raft, describeFailure(n.err))
	case n.absent(), !w.managed && n.unreachableIP():
		return ""
	}
	return fmt.Sprintf("%s at %s may be part of a cluster, and %s", n.Name, n.Raft, describeFailure(n.err))
}

func (s *discovery) survey(ctx context.Context) survey {
	w := s.replicaCount(ctx)
	v := survey{
		selfName: s.node.Name(), selfID: s.node.ID(), founders: s.probe(ctx, s.founders),
		others: s.others, hasPattern: s.pattern.known, replicaCount: w,
	}
	if f := v.decide(); f.waiting == "" && len(f.withState) == 0 {
		// Bootstrapping needs current answers, so the cached ones are discarded.
		s.othersAt = time.Time{}
	}
	v.others = s.probeOthers(ctx, w)
	return v
}

// probeInterval limits how often this node probes for members that are not listed in --peers. Their addresses are guessed from
// the naming [Pattern], so most of them do not exist.
const probeInterval = time.Second

func (s *discovery) probeOthers(ctx context.Context, w replicaCount) []probeResult {
	if s.othersAt.IsZero() || time.Since(s.othersAt) >= probeInterval {
		s.others = s.probe(ctx, s.pattern.others(s.founders, w.n))
		s.ignoreSearchList(ctx, s.others)
		s.othersAt = time.Now()
	}
	return s.others
}

// confirmReplicas reads the number of replicas again, bypassing caches.
func (s *discovery) confirmReplicas(ctx context.Context, v survey) (problem string) {
	if s.scale == nil {
		return ""
	}
	n, err := s.scale.Confirmed(ctx)
	switch {
	case err != nil:
		return "cannot confirm the number of replicas: " + err.Error()
	case n != v.replicaCount.n:
		return fmt.Sprintf("the number of replicas has just changed to %d", n)
	}
	return ""
}

func (p *peers) probe(ctx context.Context, list []Peer) []probeResult {
	results := make([]probeResult, len(list))
	var asked sync.WaitGroup
	for i, peer := range list {
		asked.Go(func() {
			results[i].Peer = peer
			results[i].id, results[i].err = p.identity(ctx, peer.Raft)
		})
	}
	asked.Wait()
	return results
}

const maxOthers = 99

// others lists possible members besides the founders (the nodes listed in --peers). It builds their names and addresses from
// the pattern, counting up from the first founder's ordinal. It covers replicaCount ordinals, but at least maxMembers and at
// most maxOthers.
func (p Pattern) others(founders []Peer, replicaCount int) (list []Peer) {
	if !p.known {
		return nil
	}
	_, first, _ := ordinalOf(founders[0].Name)
	for i := first; i < first+max(maxMembers, min(replicaCount, maxOthers)); i++ {
		peer := Peer{Name: p.name + strconv.Itoa(i), Raft: net.JoinHostPort(p.before+strconv.Itoa(i)+p.after, p.port)}
		if !slices.Contains(founders, peer) {
			list = append(list, peer)
		}
	}
	return list
}
