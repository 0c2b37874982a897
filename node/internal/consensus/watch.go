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

// watch decides when a follower begins an election. It probes the leader (probe.go), reaches a verdict (verdict.go), and gathers a
// majority of such verdicts (prevote.go). T stands for the heartbeat timeout.
//
// With respect to the leader of one term, a follower is in one of these states:
//
//	content      It probes the leader.
//	doubting     It also probes the other voters, and tests its own disk if the leader looks slow.
//	asking       The leader is down for it. It asks the other voters for pre-votes again and again, and still follows.
//	abandoning   It rejects the leader's requests, so its log no longer changes. It grants a pre-vote, or gathers them.
//	standing     It has told its Raft to begin an election.
//
// The transitions are:
//
//	content ↔ doubting       The leader is halfway to being down, or is well again.
//	doubting ↔ asking        The verdict changes. A heartbeat alone does not change it.
//	asking → abandoning      A majority of all voters shares the verdict, and can dial this node, which then tells all voters.
//	any → abandoning         Another voter tells it that.
//	abandoning → standing    A majority of all voters grants its pre-vote.
//	standing → abandoning    Its Raft could not begin the election.
//	abandoning → any other   4T has passed.
//	any → content            The leader of a later term sends a request.
//
// These invariants hold:
//
//  1. A leader is abandoned only if a majority could do better: its members can write, and reach one that can lead. So leadership
//     stays where it is if all links or disks are slow, and a follower with a bad link of its own keeps following.
//  2. A node stands at most once against a leader, and only with the pre-votes of a majority whose logs are no newer than its own.
//     If that election fails, the library's timeouts begin the next (backoff.go).
//
// Raft's safety depends on none of this: a rejected request is like a lost one, and the result is an ordinary election.
type watch struct {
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

// watchedLeader is all that a node knows about the leader of one term. Durations in it are times of [processorWaits.now].
type watchedLeader struct {
	// The server of probed is empty if this node has only heard of the term from another follower.
	*probed
	preVote

	term       uint64
	since      time.Duration
	heartbeats arrivals
	// servedMajority is when the leader last said that it serves a majority.
	servedMajority time.Duration
	// voters has the other voters, while they are probed.
	voters map[raft.ServerID]*probed
	// downSince is zero while the verdict is well.
	downSince   time.Time
	abandonedAt time.Time
}

func newWatch(r *Raft) *watch {
	w := &watch{raft: r, timeout: r.cfg.HeartbeatTimeout, wake: make(chan struct{}, 1)}
	w.slowTerms = slowTerms{heartbeatTimeout: w.timeout, patience: 1}
	w.follow(0, raft.Server{})
	return w
}

func (w *watch) now() time.Duration { return w.raft.processor.now() }

func (w *watch) newProbed(s raft.Server) *probed {
	return &probed{server: s, answers: arrivals{last: w.now()}}
}

func (w *watch) follow(term uint64, leader raft.Server) {
	now := w.now()
	w.leader = &watchedLeader{
		probed: w.newProbed(leader), preVote: preVote{ballots: map[raft.ServerID]ballot{}},
		term: term, since: now, heartbeats: arrivals{last: now}, servedMajority: now, voters: map[raft.ServerID]*probed{},
	}
	// The first answer needs a name lookup and two handshakes, so it gets as much time as any later connection.
	w.leader.answers.last += (renewAfter - 1) * w.timeout
	w.reviewSoon()
}

// isCurrent reports whether this node knows the watched leader, and has begun to store no later term.
func (w *watch) isCurrent() bool {
	return w.leader.server.ID != "" && w.raft.newestTerm() <= w.leader.term
}

// LeaderIsDown reports whether requests to the leader of this term are futile: it refuses connections, or is being replaced.
func (r *Raft) LeaderIsDown(term uint64) bool {
	w := r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader.term == term && (w.symptom() == refusing || w.hasAbandoned())
}

var errAbandoned = errors.New("this member has found the leader down and elects another")

// intercept sees each request before Raft does, and reports whether it has answered the request.
func (w *watch) intercept(rpc raft.RPC) (answered bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if !w.accepts(q) {
			rpc.Respond(nil, errAbandoned)
			return true
		}
	case *raft.InstallSnapshotRequest:
		w.raft.trans.inflow.noteSnapshot()
	case *raft.TimeoutNowRequest:
		if w.raft.isLateTransfer(q) {
			rpc.Respond(nil, errLateTransfer)
			return true
		}
	case *raft.RequestPreVoteRequest:
		return w.interceptPreVote(rpc, q)
	case *raft.RequestVoteRequest:
		// Raft denies votes until its own timer finds the leader silent, except during a leadership transfer. The candidate already
		// has a majority of pre-votes, so denying the vote would only waste an election.
		q.LeadershipTransfer = q.LeadershipTransfer || w.doubts()
		w.leader.yieldTo(raft.ServerID(q.ID))
	}
	return false
}

// accepts notes a leader's request, and reports whether it may reach Raft.
func (w *watch) accepts(q *raft.AppendEntriesRequest) bool {
	if q.Term < max(w.leader.term, w.raft.CurrentTerm()) {
		return true // Raft's answer makes that leader step down.
	}
	if q.Term == w.leader.term && w.hasAbandoned() {
		return false
	}
	if q.Term > w.leader.term || w.leader.server.ID == "" {
		w.follow(q.Term, raft.Server{ID: raft.ServerID(q.ID), Address: raft.ServerAddress(q.Addr)})
		w.raft.trans.inflow.noteEntry()
	}
	if isHeartbeat(q) {
		w.noteArrival(&w.leader.heartbeats)
	}
	if n := len(q.Entries); n > 0 {
		if w.holdsLog() || w.awaitsSuccessor() {
			return false
		}
		last := position{q.Entries[n-1].Term, q.Entries[n-1].Index}
		if last != w.received && q.PrevLogEntry <= w.raft.LastIndex() { // Raft rejects entries after a gap.
			w.received = last
			w.raft.trans.inflow.noteEntry()
		}
	}
	return true
}

func (w *watch) reviewSoon() {
	select {
	case w.wake <- struct{}{}:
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
func (w *watch) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	stops := map[task]context.CancelFunc{}
	for wasDown := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		}
		needed := w.review()
		for t, stop := range stops {
			if !needed[t] {
				stop()
				delete(stops, t)
			}
		}
		for t := range needed {
			if stops[t] == nil {
				stops[t] = w.start(ctx, &running, t)
			}
		}
		isDown := w.raft.LeaderIsDown(w.raft.CurrentTerm())
		if isDown && !wasDown {
			w.raft.cfg.Host.LeaderFoundDown()
		}
		wasDown = isDown
	}
}

// review notes what has changed with time, and returns the tasks that should run.
func (w *watch) review() map[task]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.leader
	w.noteVerdict()
	w.adjustPatience()
	needed := map[task]bool{
		{l, probeLeader, l.server}:  w.isCurrent(),
		{leader: l, kind: testDisk}: w.isCurrent() && w.looksSlow(),
	}
	doubting := w.isCurrent() && w.doubts()
	wasAsked := time.Since(l.askedAt) < lateWindow*w.timeout
	if (doubting || wasAsked || w.isStanding()) && w.raft.isVoter() {
		voters, _ := w.raft.otherVoters(l.server.ID)
		for _, s := range voters {
			needed[task{l, probeVoter, s}] = true
			needed[task{l, askVoter, s}] = !l.downSince.IsZero() || w.isStanding()
		}
	}
	maps.DeleteFunc(needed, func(_ task, is bool) bool { return !is })
	return needed
}

func (w *watch) noteVerdict() {
	l := w.leader
	switch v := w.verdict(); {
	// A node that is served waits to be asked, because older members never say that they are served.
	case !w.isCurrent(), v == well, v == servingFew:
		l.downSince = time.Time{}
	case l.downSince.IsZero():
		l.downSince = time.Now()
	case v != abandoned && time.Since(l.downSince) > 2*w.timeout: // No majority agrees, so the cause may be here.
		w.suspectedAt = time.Now()
	}
}

func (w *watch) start(ctx context.Context, running *sync.WaitGroup, t task) (stop context.CancelFunc) {
	ctx, stop = context.WithCancel(ctx)
	switch t.kind {
	case probeLeader:
		running.Go(func() { w.probe(ctx, t.leader.probed) })
	case probeVoter:
		p := w.newProbed(t.member)
		w.mu.Lock()
		t.leader.voters[t.member.ID] = p
		w.mu.Unlock()
		running.Go(func() { w.probe(ctx, p) })
	case askVoter:
		running.Go(func() { w.keepAsking(ctx, t.leader, t.member) })
	case testDisk:
		running.Go(func() { w.keepTestingDisk(ctx) })
	}
	return stop
}

// keepTestingDisk makes sure that this node has a recent write, unless its disk is known to be slow.
func (w *watch) keepTestingDisk(ctx context.Context) {
	for ; ctx.Err() == nil; _ = sleep.For(ctx, w.timeout/ticksPerTimeout) {
		w.mu.Lock()
		limit := w.fastWrite()
		w.mu.Unlock()
		if w.raft.waits.needsTest(limit) {
			_ = w.raft.timedLog.TestWrite() // The log store reports any error.
		}
	}
}
