package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// This file slows down elections that do not help. T stands for the configured heartbeat timeout.
// Patience is the factor by which a node lengthens the limits after which it considers the leader
// down (verdict.go).
//
//   - Each term without a leader doubles the library's timeouts, because storing a term and a vote
//     can take longer than T. A term whose leader cannot be reached counts as a term without a
//     leader. Otherwise that leader would keep winning against candidates whose voters are slower.
//   - Two slow leaders in a row double the patience, because the load probably moves with the
//     leadership. Patience is halved again 60T after its last change.
//
// These invariants hold:
//
//  1. A leader whose process has ended is replaced at once, because that needs no timeout.
//  2. A leader that has worked well and then falls silent adds no patience. So if several leaders
//     are lost in a row, each is replaced equally fast.
//  3. A leader sends its heartbeats at the usual rate, so the members need not agree on their
//     timeouts.

const (
	// maxPatience keeps the default heartbeat timeout below the 2.5 s that a signing request may
	// take.
	maxPatience = 4
	// The next three are in heartbeat timeouts. A leader has worked well if it still answers after
	// establishedAfter. Two slow leaders count as consecutive if they were seen within
	// successorWindow. Patience is halved after patientFor.
	establishedAfter = 2
	successorWindow  = 10
	patientFor       = 60
	// maxBackoff lets an election succeed while a sync takes about a heartbeat timeout.
	maxBackoff = 8
	// UnfitTimeoutFactor multiplies the election timeout of a node that should not lead, so that
	// other nodes tend to win elections.
	UnfitTimeoutFactor = 4
)

// slowTerms derives patience from the terms whose leaders were slow.
type slowTerms struct {
	heartbeatTimeout time.Duration
	patience         int64
	changedAt        time.Time
	// lastTerm is the last term whose leader was slow, and lastAt is when this node last saw that
	// leader being slow.
	lastTerm uint64
	lastAt   time.Time
}

// observe records whether the leader of the current term has been slow recently, and returns the
// resulting patience.
func (s *slowTerms) observe(now time.Time, term uint64, isSlow bool) int64 {
	followsSlowLeader := term > s.lastTerm && now.Sub(s.lastAt) < successorWindow*s.heartbeatTimeout
	switch {
	case isSlow && followsSlowLeader:
		s.patience = min(2*s.patience, maxPatience)
		s.changedAt = now
	case now.Sub(s.changedAt) >= patientFor*s.heartbeatTimeout:
		s.patience = max(s.patience/2, 1)
		s.changedAt = now
	}
	if isSlow {
		s.lastTerm = term
		s.lastAt = now
	}
	return s.patience
}

// adjustPatience updates the patience from the current leader's behavior. The caller must hold the
// mutex.
func (d *failureDetector) adjustPatience() {
	l := d.leader
	workedFor := d.now() - d.leaderSilence() - l.since
	// A node that has just reconnected did not see the leadership begin, so the leader's own report
	// counts too.
	established := l.health.established || workedFor >= establishedAfter*d.timeout
	silentFromTheStart := l.answered && !established && d.leaderSilence() >= d.lateAfter() && l.refusedSince.IsZero()
	slowWrites := l.health.disk.steady >= d.slowWriteThreshold() || d.symptom() == stalled
	isSlow := silentFromTheStart || d.leaderDelays() > 0 || slowWrites
	patience := d.slowTerms.observe(time.Now(), l.term, d.isCurrent() && isSlow)
	if d.raft.Starved() { // The library's timers cannot tell this node's delays from the leader's.
		patience = maxPatience
	}
	d.raft.trans.patience.Store(patience)
}

// leadershipEnded lets the other voters become candidates first for a while, because this node may
// be the reason why it lost its leadership. If leadership was lost soon after it began, and was not
// transferred, the term counts as slow. A node that keeps losing its lease thus gets a longer
// lease.
func (d *failureDetector) leadershipEnded(term uint64, began time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.suspectedAt = time.Now()
	transferred := d.raft.trans.absences.transferTerm.Load() == term
	d.slowTerms.observe(time.Now(), term, !transferred && time.Since(began) < 3*d.timeout)
}

func (d *failureDetector) scaleByPatience(timeout time.Duration) time.Duration {
	return time.Duration(d.slowTerms.patience * int64(timeout))
}

// Patience returns the factor by which this node lengthens the library's timeouts and its lease
// because of overload.
func (r *Raft) Patience() int64 { return r.trans.patience.Load() }

// SetUnfit says whether other nodes should lead instead of this one.
func (r *Raft) SetUnfit(unfit bool) {
	r.shouldNotLead.Store(unfit)
	r.setRaftTimeouts()
}

// watchRole adjusts the timeouts as soon as this node's role changes, until the context ends.
func (r *Raft) watchRole(ctx context.Context) {
	changes := make(chan raft.Observation, 1)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, isRole := o.Data.(raft.RaftState)
		return isRole
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for {
		select {
		case <-ctx.Done():
			return
		case <-changes:
			r.setRaftTimeouts()
		}
	}
}

// backoff is a timeout factor that doubles with each consecutive term without a leader. term is the
// last term that was observed.
type backoff struct {
	term   uint64
	factor int64
}

func (b *backoff) observe(term uint64, hasLeader bool) int64 {
	if hasLeader || b.term == 0 {
		b.factor = 1
	} else if term > b.term {
		b.factor = min(2*b.factor, maxBackoff)
	}
	b.term = term
	return b.factor
}

// hasReachableLeader reports whether the leader of a term has answered this node's probes. If this
// node is the leader, it reports whether this node serves a majority.
func (r *Raft) hasReachableLeader(term uint64) bool {
	if r.State() == raft.Leader {
		return r.servesMajority()
	}
	return r.detector.answeredTerm.Load() == term
}

// electionDiskTime estimates how long an election or a leadership transfer waits for disks. The
// candidate makes two writes, and then its voters make two. Their disks are assumed to be as fast
// as this node's.
func (r *Raft) electionDiskTime() time.Duration {
	storing := (4 * stableSyncs * r.SyncTime()).Round(r.cfg.HeartbeatTimeout)
	return min(storing, 3*r.cfg.HeartbeatTimeout)
}

// setRaftTimeouts gives Raft the timeouts for this node's patience, backoff, role and fitness to
// lead.
func (r *Raft) setRaftTimeouts() {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	term := r.newestTerm()
	leads := r.State() == raft.Leader
	factor := max(r.Patience(), r.backoff.observe(term, r.hasReachableLeader(term)))
	if leads {
		// A leader gets no backoff: its election timeout limits only leadership transfers, during
		// which it accepts no entries.
		factor = r.Patience()
	}
	old := r.ReloadableConfig()
	next := old
	// The heartbeat timeout grows too. Otherwise a voter would start its own election while the
	// candidate that it voted for still waits for other votes.
	next.HeartbeatTimeout = time.Duration(factor * int64(r.cfg.HeartbeatTimeout))
	next.ElectionTimeout = max(r.cfg.ElectionTimeout, next.HeartbeatTimeout)
	if r.shouldNotLead.Load() {
		next.ElectionTimeout += (UnfitTimeoutFactor - 1) * r.cfg.ElectionTimeout
	}
	next.ElectionTimeout += r.electionDiskTime()
	if leads { // A leader derives the interval of its heartbeats from this timeout.
		next.HeartbeatTimeout = r.cfg.HeartbeatTimeout
	}
	if next == old {
		return
	}
	if err := r.ReloadConfig(next); err != nil {
		r.log.Warn("cannot change Raft's timeouts", "error", err)
	}
}
