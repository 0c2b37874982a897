package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file is the asking side of the pre-vote, a trial vote that changes no term and decides
// whether to replace a leader. The answering side is in grant.go, and the states are in
// failuredetector.go.

// Our messages travel as the library's pre-vote requests, with one of these markers in place of the
// sender's address.
const (
	// leaderDownAddress marks the pre-vote: "is the leader down for you too, and would you elect
	// me?".
	leaderDownAddress = "refused-by-the-leader"
	// abandonAddress marks the message that a majority has found the leader of a term down.
	abandonAddress = "abandons-the-leader"
)

const (
	// rankDelay makes a split vote unlikely: the voters ask to be elected in the order of their
	// IDs, one rankDelay apart.
	rankDelay = 10 * time.Millisecond
	// suspectRanks is the number of extra rankDelays for a node that may be a bad leader. It wins
	// only if no other node does.
	suspectRanks = 12
	// suspectFor is how long a node assumes that it may be a bad leader, in heartbeat timeouts.
	suspectFor = 20
	// abandonFor is how long a follower rejects an abandoned leader, in heartbeat timeouts.
	abandonFor = 4
	// firstAskPause is the shortest pause between two pre-votes. The other voters may reach their
	// verdict a moment later.
	firstAskPause = 2 * time.Millisecond
)

// preVoteState is a node's part in replacing one leader.
type preVoteState struct {
	// ballots holds the last answer of each other voter.
	ballots map[raft.ServerID]ballot
	// competedAt is when this node last asked to be elected, and stoodAt is when it began the
	// election.
	competedAt, stoodAt time.Time
	// requestedAt is when another voter last asked this node for its verdict.
	requestedAt time.Time
	// yieldedTo is the last voter that got this node's pre-vote, or asked for its vote.
	yieldedTo raft.ServerID
	yieldedAt time.Time
	// rivalAt is when a better candidate last sent a pre-vote of the library's kind; see
	// [failureDetector.noteRival].
	rivalAt time.Time
}

// ballot is a voter's answer to a pre-vote. Its verdict is healthy if the asking node would not be
// a better leader.
type ballot struct {
	verdict verdict
	granted bool
	at      time.Time
}

func (d *failureDetector) hasAbandoned() bool {
	return time.Since(d.leader.abandonedAt) < abandonFor*d.timeout
}

// isLogFrozen reports whether this node rejects the leader's entries, so that the voters can
// compare their logs. Normally a majority must have abandoned the leader first. If the leader's
// port refuses connections, the log is frozen briefly even without a majority, which saves a round
// of pre-votes after a crash.
func (d *failureDetector) isLogFrozen() bool { return d.hasAbandoned() || d.wasJustRefused() }

func (d *failureDetector) wasJustRefused() bool { return time.Since(d.leader.refusedSince) < d.timeout }

// awaitsSuccessor keeps the leader's entries rejected after wasJustRefused has expired, until the
// leader is abandoned. If this node accepted one more entry, it would deny its vote to the
// candidate to which it has granted its pre-vote.
func (d *failureDetector) awaitsSuccessor() bool { return d.symptom() == refusing && d.yields() }

// isStanding reports whether this node has just become a candidate, and may still be storing its
// term and vote. Meanwhile the node keeps sending pre-votes, so that the voters keep waiting for
// its election.
func (d *failureDetector) isStanding() bool {
	return time.Since(d.leader.stoodAt) < 2*d.timeout && d.raft.State() == raft.Candidate
}

// requestPreVotes asks one voter for its pre-vote, and acts on the answers, until the context ends.
func (d *failureDetector) requestPreVotes(ctx context.Context, l *watchedLeader, voter raft.Server) {
	for ctx.Err() == nil {
		q, pause := d.nextRequest(l, voter, d.raft.cfg.Host.MayStand())
		if q != nil {
			b := d.requestPreVote(ctx, voter, q)
			if cause := d.recordBallot(l, voter, b); cause != healthy {
				d.startElection(context.WithoutCancel(ctx), l, cause)
			}
		}
		_ = sleep.For(ctx, pause)
	}
}

// nextRequest returns the pre-vote to send, if any, and the pause after it. Until it is this node's
// turn, the request names an empty log, so that the voter answers with its verdict but grants
// nothing.
func (d *failureDetector) nextRequest(
	l *watchedLeader, voter raft.Server, mayStand bool,
) (q *raft.RequestPreVoteRequest, pause time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	unchangedFor := min(time.Since(l.downSince), time.Since(l.abandonedAt))
	pause = max(firstAskPause, min(unchangedFor/8, d.timeout/ticksPerTimeout))
	p := l.voters[voter.ID]
	unreachable := p != nil && d.now()-p.answers.last >= d.silentAfter()
	competes := d.isStanding() || d.hasTurn(mayStand)
	// A node that cannot lead must not make the others abandon the leader.
	mayAsk := mayStand || competes || d.isLogFrozen()
	if l != d.leader || unreachable || !mayAsk {
		return nil, pause
	}
	q = d.raft.markedRequest(leaderDownAddress, l.term+1)
	if competes {
		l.competedAt = time.Now()
		last := d.lastEntry()
		q.LastLogTerm = last.term
		q.LastLogIndex = last.index
	}
	return q, pause
}

// hasTurn reports whether this node may ask to be elected. A node that cannot lead comes last. Such
// a node wins only if its log is the newest, and then transfers leadership.
func (d *failureDetector) hasTurn(mayStand bool) bool {
	l := d.leader
	voters, _ := d.raft.otherVoters(l.server.ID)
	var wait time.Duration
	for _, s := range voters {
		if string(s.ID) < d.raft.cfg.ID {
			wait += rankDelay
		}
	}
	if time.Since(d.suspectedAt) < suspectFor*d.timeout {
		wait += suspectRanks * rankDelay
	}
	slowDisk := d.raft.waits.typical() >= d.timeout/2
	if !mayStand || d.raft.shouldNotLead.Load() || slowDisk {
		wait += d.timeout / 2
	}
	frozenSince := l.abandonedAt
	if d.wasJustRefused() {
		frozenSince = l.refusedSince
	}
	// A node that reaches no majority must not keep the pre-votes that another node needs.
	canWin := time.Since(l.downSince) < d.timeout/2 || d.majorityAgrees()
	return d.isLogFrozen() && time.Since(frozenSince) >= wait && canWin && !d.yields()
}

func (d *failureDetector) requestPreVote(ctx context.Context, voter raft.Server, q *raft.RequestPreVoteRequest) ballot {
	ctx, cancel := context.WithTimeout(ctx, 2*d.timeout)
	defer cancel()
	a, _ := d.raft.send(ctx, voter, q)
	b := ballot{verdict: healthy, granted: a.Granted}
	if v, has := verdictIn(a); has {
		b.verdict = v
	}
	b.at = time.Now()
	return b
}

// recordBallot records a ballot, and abandons the leader if a majority has found it down. If this
// node should begin an election now, recordBallot returns the cause. Otherwise it returns healthy.
func (d *failureDetector) recordBallot(l *watchedLeader, voter raft.Server, b ballot) (cause verdict) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l.ballots[voter.ID] = b
	if l != d.leader || !d.isCurrent() || !l.stoodAt.IsZero() || d.verdict() == healthy {
		return healthy
	}
	granted := d.majority(func(b ballot) bool { return b.granted })
	if granted && d.isLogFrozen() && !d.yields() {
		l.stoodAt = time.Now()
		if d.verdict() == refusing && d.majority(func(b ballot) bool { return b.verdict == refusing }) {
			return refusing
		}
		return abandoned
	}
	if !d.isLogFrozen() && d.majorityAgrees() {
		d.abandon(l.term)
	}
	return healthy
}

func (d *failureDetector) majorityAgrees() bool {
	return d.majority(func(b ballot) bool { return b.verdict != healthy })
}

// majority reports whether this node, together with the voters whose recent ballot satisfies
// counts, forms a majority.
func (d *failureDetector) majority(counts func(ballot) bool) bool {
	voters, quorum := d.raft.otherVoters(d.leader.server.ID)
	n := 1
	for _, s := range voters {
		b := d.leader.ballots[s.ID]
		if time.Since(b.at) < d.yieldTime() && counts(b) {
			n++
		}
	}
	return n >= quorum
}

// abandon begins to reject the leader of a term. Each node rebroadcasts the message once, because
// the first sender may not reach every voter.
func (d *failureDetector) abandon(term uint64) {
	if term != d.leader.term || d.hasAbandoned() {
		return
	}
	d.raft.log.Debug("abandoning leader", "leader", d.leader.server.ID, "term", term, "seen", d.symptom())
	if d.symptom() == stalled {
		d.raft.log.Warn("leader is not committing entries: replacing it",
			"leader", d.leader.server.ID, "waited", d.leader.health.commitWait)
	}
	d.leader.abandonedAt = time.Now()
	d.raft.broadcastAbandon(term)
	d.reviewSoon()
}

// startElection makes Raft begin an election at once, without the library's pre-votes. It injects a
// TimeoutNow request, which must reach Raft as a follower. Raft may have become a candidate through
// its own timeout, so startElection first injects a heartbeat in the leader's name, which makes
// Raft a follower again.
func (d *failureDetector) startElection(ctx context.Context, l *watchedLeader, cause verdict) {
	r := d.raft
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	header := raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(l.server.ID),
		Addr:            []byte(l.server.Address),
	}
	handled := r.trans.inject(ctx, &raft.AppendEntriesRequest{RPCHeader: header, Term: l.term})
	follows := handled && r.State() == raft.Follower
	if r.newestTerm() != l.term {
		return
	}
	if !follows {
		d.withdrawCandidacy(l)
		return
	}
	r.trans.inject(ctx, &raft.TimeoutNowRequest{RPCHeader: header})
	if cause == refusing {
		r.log.Warn("leader refuses connections: starting an election", "leader", l.server.ID, "term", l.term)
	} else {
		r.cfg.Host.ReplacesLateLeader()
		r.log.Warn("leader is silent or late: starting an election", "leader", l.server.ID, "term", l.term)
	}
}

// withdrawCandidacy lets a node whose election has not begun ask again, or support another voter.
// Otherwise the node could block all elections. If Raft still waits for the votes of an earlier
// attempt, it remains a candidate despite the injected heartbeat, and then denies the library's
// pre-votes too.
func (d *failureDetector) withdrawCandidacy(l *watchedLeader) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l.stoodAt = time.Time{}
}

func (r *Raft) broadcastAbandon(term uint64) {
	voters, _ := r.otherVoters("")
	for _, s := range voters {
		r.startRequest(s, r.markedRequest(abandonAddress, term))
	}
}

func (r *Raft) markedRequest(marker string, term uint64) *raft.RequestPreVoteRequest {
	return &raft.RequestPreVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(r.cfg.ID), Addr: []byte(marker)},
		Term:      term,
	}
}

// startRequest sends a request from a new goroutine, which ends at the latest with the transport's
// timeout, or when the link is closed. If the request fails, the channel is closed without an
// answer.
func (r *Raft) startRequest(to raft.Server, q *raft.RequestPreVoteRequest) <-chan raft.RequestPreVoteResponse {
	answer := make(chan raft.RequestPreVoteResponse, 1)
	go func() {
		defer close(answer)
		var a raft.RequestPreVoteResponse
		if r.trans.RequestPreVote(to.ID, to.Address, q, &a) == nil {
			answer <- a
		}
	}()
	return answer
}

func (r *Raft) send(
	ctx context.Context, to raft.Server, q *raft.RequestPreVoteRequest,
) (a raft.RequestPreVoteResponse, answered bool) {
	select {
	case a, answered = <-r.startRequest(to, q):
	case <-ctx.Done():
	}
	return a, answered
}
