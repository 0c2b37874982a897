package consensus

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// failureDetector decides when a follower begins an election. It probes the leader (probe.go),
// reaches a verdict on whether the leader is down (verdict.go), and asks the other voters for their
// verdicts with a pre-vote, a trial vote that changes no term (prevote.go). T stands for the
// heartbeat timeout. To stand means to become a candidate.
//
// With respect to the leader of one term, a follower is in one of these states:
//
//	content     It probes the leader.
//	doubting    It also probes the other voters, and tests its own disk if the leader looks slow.
//	asking      It considers the leader down. It keeps asking the other voters for pre-votes,
//	            but still accepts the leader's requests.
//	abandoning  It rejects the leader's requests, so its log no longer changes. It grants a
//	            pre-vote, or gathers them.
//	standing    It has told the Raft library to begin an election.
//
// The transitions are:
//
//	content ↔ doubting      The leader is halfway to being down, or is healthy again.
//	doubting ↔ asking       The verdict changes. A heartbeat alone does not change it.
//	asking → abandoning     A majority of all voters shares the verdict and can dial this node.
//	                        This node then tells all voters to abandon the leader.
//	any → abandoning        Another voter tells this node to abandon the leader.
//	abandoning → standing   A majority of all voters grants this node's pre-vote.
//	standing → abandoning   The Raft library could not begin the election.
//	abandoning → any other  4T has passed.
//	any → content           The leader of a later term sends a request.
//
// These invariants hold:
//
//  1. A leader is abandoned only if a majority could do better: the members of that majority can
//     write to their disks, and can reach a member that can lead. So leadership stays where it is
//     if all links or disks are slow, and a follower with a bad link of its own keeps following.
//  2. A node stands at most once against a leader, and only with the pre-votes of a majority whose
//     logs are no newer than its own. If that election fails, the library's timeouts begin the next
//     election (backoff.go).
//
// Raft's safety depends on none of this: a rejected request is like a lost one, and the result is
// an ordinary election.
type failureDetector struct {
	raft    *Raft
	timeout time.Duration
	wake    chan struct{}
	// answeredTerm is the last term whose leader has answered a probe of this node.
	answeredTerm atomic.Uint64

	mu     sync.Mutex
	leader *watchedLeader
	// received is the last log entry that was passed to Raft, which may still be writing it.
	received  position
	slowTerms slowTerms
	// suspectedAt is when this node last saw evidence that it would be a bad leader.
	suspectedAt time.Time
}

// watchedLeader is everything that a node knows about the leader of one term. Its time.Duration
// fields are readings of the clock [processorWaits.now].
type watchedLeader struct {
	// probeState.server is empty if this node has only heard of the term from another follower.
	*probeState
	preVoteState

	term       uint64
	since      time.Duration
	heartbeats arrivals
	// servedMajority is when the leader last said that it serves a majority.
	servedMajority time.Duration
	// voters holds the probe results of the other voters, while they are probed.
	voters map[raft.ServerID]*probeState
	// downSince is zero while the verdict is healthy.
	downSince   time.Time
	abandonedAt time.Time
}

func newFailureDetector(r *Raft) *failureDetector {
	d := &failureDetector{raft: r, timeout: r.cfg.HeartbeatTimeout, wake: make(chan struct{}, 1)}
	d.slowTerms = slowTerms{heartbeatTimeout: d.timeout, patience: 1}
	d.watchLeader(0, raft.Server{})
	return d
}

func (d *failureDetector) now() time.Duration { return d.raft.processor.now() }

func (d *failureDetector) newProbeState(s raft.Server) *probeState {
	return &probeState{server: s, answers: arrivals{last: d.now()}}
}

func (d *failureDetector) watchLeader(term uint64, leader raft.Server) {
	now := d.now()
	d.leader = &watchedLeader{
		probeState:     d.newProbeState(leader),
		preVoteState:   preVoteState{ballots: map[raft.ServerID]ballot{}},
		term:           term,
		since:          now,
		heartbeats:     arrivals{last: now},
		servedMajority: now,
		voters:         map[raft.ServerID]*probeState{},
	}
	// The first answer needs a name lookup and two handshakes, so it gets as much time as any later
	// connection.
	d.leader.answers.last += (renewAfter - 1) * d.timeout
	d.reviewSoon()
}

// isCurrent reports whether this node knows the watched leader, and has not begun to store a later
// term.
func (d *failureDetector) isCurrent() bool {
	return d.leader.server.ID != "" && d.raft.newestTerm() <= d.leader.term
}

// LeaderIsDown reports whether requests to the leader of this term are futile: it refuses
// connections, or is being replaced.
func (r *Raft) LeaderIsDown(term uint64) bool {
	d := r.detector
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leader.term == term && (d.symptom() == refusing || d.hasAbandoned())
}

var errAbandoned = errors.New("this member considers the leader down and is electing another")

// intercept sees each request before Raft does, and reports whether it has answered the request.
func (d *failureDetector) intercept(rpc raft.RPC) (answered bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if !d.accepts(q) {
			rpc.Respond(nil, errAbandoned)
			return true
		}
	case *raft.InstallSnapshotRequest:
		d.raft.trans.inflow.noteSnapshot()
	case *raft.TimeoutNowRequest:
		if d.raft.isLateTransfer(q) {
			rpc.Respond(nil, errLateTransfer)
			return true
		}
	case *raft.RequestPreVoteRequest:
		return d.interceptPreVote(rpc, q)
	case *raft.RequestVoteRequest:
		// Raft denies votes until its own timer finds the leader silent, except during a leadership
		// transfer. The candidate already has a majority of pre-votes, so denying the vote would
		// only waste an election.
		q.LeadershipTransfer = q.LeadershipTransfer || d.doubts()
		d.leader.yieldTo(raft.ServerID(q.ID))
	}
	return false
}

// accepts records a leader's request, and reports whether it may reach Raft.
func (d *failureDetector) accepts(q *raft.AppendEntriesRequest) bool {
	if q.Term < max(d.leader.term, d.raft.CurrentTerm()) {
		return true // Raft's answer makes that leader step down.
	}
	if q.Term == d.leader.term && d.hasAbandoned() {
		return false
	}
	if q.Term > d.leader.term || d.leader.server.ID == "" {
		d.watchLeader(q.Term, raft.Server{ID: raft.ServerID(q.ID), Address: raft.ServerAddress(q.Addr)})
		d.raft.trans.inflow.noteEntry()
	}
	if isHeartbeat(q) {
		d.noteArrival(&d.leader.heartbeats)
	}
	if n := len(q.Entries); n > 0 {
		if d.isLogFrozen() || d.awaitsSuccessor() {
			return false
		}
		last := position{q.Entries[n-1].Term, q.Entries[n-1].Index}
		if last != d.received && q.PrevLogEntry <= d.raft.LastIndex() {
			// Raft rejects entries after a gap.
			d.received = last
			d.raft.trans.inflow.noteEntry()
		}
	}
	return true
}

func (d *failureDetector) reviewSoon() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// task names a goroutine that some state of a follower needs.
type task struct {
	leader *watchedLeader
	kind   taskKind
	member raft.Server
}

type taskKind int

const (
	probeLeader taskKind = iota
	probeVoter
	askVoter
	testDisk
)

// run starts and stops the tasks of each state, until the context ends.
func (d *failureDetector) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	stops := map[task]context.CancelFunc{}
	for wasDown := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
		}
		needed := d.review()
		for t, stop := range stops {
			if !needed[t] {
				stop()
				delete(stops, t)
			}
		}
		for t := range needed {
			if stops[t] == nil {
				stops[t] = d.start(ctx, &running, t)
			}
		}
		isDown := d.raft.LeaderIsDown(d.raft.CurrentTerm())
		if isDown && !wasDown {
			d.raft.cfg.Host.LeaderFoundDown()
		}
		wasDown = isDown
	}
}

// review updates the verdict and the patience, which change as time passes, and returns the tasks
// that should run.
func (d *failureDetector) review() map[task]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.leader
	d.noteVerdict()
	d.adjustPatience()
	needed := map[task]bool{
		{l, probeLeader, l.server}:  d.isCurrent(),
		{leader: l, kind: testDisk}: d.isCurrent() && d.mayBeSlow(),
	}
	doubting := d.isCurrent() && d.doubts()
	wasAsked := time.Since(l.requestedAt) < lateWindow*d.timeout
	if (doubting || wasAsked || d.isStanding()) && d.raft.isVoter() {
		voters, _ := d.raft.otherVoters(l.server.ID)
		for _, s := range voters {
			needed[task{l, probeVoter, s}] = true
			needed[task{l, askVoter, s}] = !l.downSince.IsZero() || d.isStanding()
		}
	}
	maps.DeleteFunc(needed, func(_ task, is bool) bool { return !is })
	return needed
}

func (d *failureDetector) noteVerdict() {
	l := d.leader
	switch v := d.verdict(); {
	// With servingMinority, the leader still serves this node, so this node only answers the
	// pre-votes of others.
	case !d.isCurrent(), v == healthy, v == servingMinority:
		l.downSince = time.Time{}
	case l.downSince.IsZero():
		l.downSince = time.Now()
	case v != abandoned && time.Since(l.downSince) > 2*d.timeout:
		// No majority agrees, so this node itself may be the cause.
		d.suspectedAt = time.Now()
	}
}

func (d *failureDetector) start(ctx context.Context, running *sync.WaitGroup, t task) (stop context.CancelFunc) {
	ctx, stop = context.WithCancel(ctx)
	switch t.kind {
	case probeLeader:
		running.Go(func() { d.probe(ctx, t.leader.probeState) })
	case probeVoter:
		p := d.newProbeState(t.member)
		d.mu.Lock()
		t.leader.voters[t.member.ID] = p
		d.mu.Unlock()
		running.Go(func() { d.probe(ctx, p) })
	case askVoter:
		running.Go(func() { d.requestPreVotes(ctx, t.leader, t.member) })
	case testDisk:
		running.Go(func() { d.keepTestingDisk(ctx) })
	}
	return stop
}

// keepTestingDisk makes test writes, so that this node always has a recent measurement of its disk.
// It skips them while the disk is known to be slow.
func (d *failureDetector) keepTestingDisk(ctx context.Context) {
	for ; ctx.Err() == nil; _ = sleep.For(ctx, d.timeout/ticksPerTimeout) {
		d.mu.Lock()
		limit := d.fastWriteThreshold()
		d.mu.Unlock()
		if d.raft.waits.needsTest(limit) {
			_ = d.raft.timedLog.TestWrite() // The log store reports any error.
		}
	}
}
