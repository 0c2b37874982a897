package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file lets the followers replace a leader that is silent or late (heartbeats.go). T stands for the heartbeat timeout.
// Raft alone notices a silent leader only after up to 3T. It never replaces one that lacks processor time or loses packets,
// as long as a heartbeat gets through now and then, although each commit takes several such delays. The followers decide,
// because such a leader cannot be relied on to do anything in time. Under overload, they give it more time (patience.go).
//
// With respect to the leader of its term, a follower is in one of these states:
//
//	content      The leader's heartbeats come in time.
//	doubting     The leader is late. A voter in this state asks the other voters whether they doubt too. It still follows.
//	abandoning   Its transport rejects the leader's requests, and it takes part in an early election (failover.go).
//
// The transitions are:
//
//	content → doubting       The leader is late.
//	doubting → content       The leader has been in time for 4T.
//	doubting → abandoning    A majority of all voters doubts, in several quick rounds in a row. The voter tells the others.
//	content → abandoning     Another voter tells it that, or the leader itself gives way (giveway.go).
//	abandoning → content     4T has passed, or a later term begins.
//
// These invariants hold:
//
//  1. Unless it gives way, a leader is abandoned only by a majority whose members reach each other quickly, and whose processes
//     and disks were not stalled. So leadership stays where it is if all links, processors or disks are slow.
//  2. A follower with a bad link of its own gets no majority, and keeps following. It waits before it asks for pre-votes
//     in the next early election, and so does a node that has just lost its leadership.
//
// Raft's safety depends on none of this: rejected requests are like lost ones, and a repeated heartbeat like a duplicate.

// Followers send their messages about a late leader as pre-vote requests. One of these markers takes the place of the sender's
// address, and identifies the kind of message.
const (
	// doubtAddress marks the question "is the leader of this term late for you too?".
	doubtAddress = "doubts-the-leader"
	// abandonAddress marks the message that a majority has found the leader of this term late, or that it gives way.
	abandonAddress = "abandons-the-leader"
)

const (
	// doubtRounds is the number of consecutive rounds in which a majority must confirm that the leader is late. One round
	// could succeed by chance on links that lose packets.
	doubtRounds = 4
	// suspectFor is the number of heartbeat timeouts for which a node that may be unhealthy lets others stand for election first.
	suspectFor = 20
)

var errAbandoned = errors.New("a majority has found this leader late and elects another")

// watchHeartbeats runs until the context ends. Whenever a majority of the voters finds the leader late, it makes the followers
// reject that leader's requests and begin an early election.
func (r *Raft) watchHeartbeats(ctx context.Context) {
	var doubtingSince time.Time
	for sleep.For(ctx, r.watchInterval()) == nil {
		term := r.CurrentTerm()
		leader := r.trans.doubts(term)
		if leader == "" || r.trans.downTracker.isDown(term) {
			doubtingSince = time.Time{}
			continue
		}
		if doubtingSince.IsZero() {
			doubtingSince = time.Now()
		}
		if r.majorityDoubts(ctx, leader, term) {
			r.abandonLeader(ctx, term)
		} else if time.Since(doubtingSince) > longSilence*r.cfg.HeartbeatTimeout {
			r.suspectSelf()
		}
	}
}

// watchInterval is longer on a leader, because it takes a whole timeout until a successor can be late.
func (r *Raft) watchInterval() time.Duration {
	if r.State() == raft.Leader {
		return r.cfg.HeartbeatTimeout
	}
	return r.cfg.HeartbeatTimeout / ticksPerTimeout
}

// otherVoters returns the voters other than the leader and this node, and how many of them make a majority with this node. If
// this node does not vote, it returns no voters, so that no majority can be reached.
func (r *Raft) otherVoters(leader raft.ServerID) (others []raft.Server, enough int) {
	voters, quorum := r.votersWithout(leader)
	i := slices.IndexFunc(voters, func(s raft.Server) bool { return string(s.ID) == r.cfg.ID })
	if i < 0 {
		return nil, quorum
	}
	return slices.Delete(voters, i, i+1), quorum - 1
}

func (r *Raft) majorityDoubts(ctx context.Context, leader raft.ServerID, term uint64) bool {
	others, enough := r.otherVoters(leader)
	for range doubtRounds {
		round, cancel := context.WithTimeout(ctx, r.cfg.HeartbeatTimeout/5)
		doubting := r.countGrants(round, r.markedRequest(doubtAddress, term), others, enough)
		cancel()
		if doubting < enough {
			return false
		}
	}
	return true
}

// abandonLeader makes this node reject the late leader's requests and begin an early election.
func (r *Raft) abandonLeader(ctx context.Context, term uint64) {
	select {
	case r.trans.abandon <- term:
	case <-ctx.Done():
	}
}

// tellToAbandon tells the other voters to reject the leader of a term and to elect another. Each node passes that on once,
// because an early election needs a majority to take part at the same time.
func (r *Raft) tellToAbandon(term uint64) {
	others, _ := r.votersWithout(raft.ServerID(r.cfg.ID))
	q := r.markedRequest(abandonAddress, term)
	for _, s := range others {
		// The goroutine ends at the latest with the transport's timeout, or when the link is closed.
		go func() { _ = r.trans.RequestPreVote(s.ID, s.Address, q, &raft.RequestPreVoteResponse{}) }()
	}
}

// suspectSelf records that this node may itself have a bad link or a slow process. For a while, the node then lets other
// voters stand for election first.
func (r *Raft) suspectSelf() {
	now := time.Now()
	r.suspected.Store(&now)
}

func (r *Raft) suspectsSelf() bool {
	at := r.suspected.Load()
	return at != nil && time.Since(*at) < suspectFor*r.cfg.HeartbeatTimeout
}

// doubts returns the leader of the term if it is late, and otherwise "". It also returns "" while this node's own disk is
// slow.
func (t *transport) doubts(term uint64) raft.ServerID {
	if t.diskIsSlow() {
		return ""
	}
	return t.heartbeats.lateLeader(term)
}

// confirmsDoubt answers a voter that finds the term's leader late. A long silence is enough, because followers of different
// patience might otherwise never doubt at the same time.
func (t *transport) confirmsDoubt(term uint64) bool {
	silent := t.heartbeats.silentForLong(term) && !t.diskIsSlow()
	return silent || t.doubts(term) != ""
}

func (t *transport) diskIsSlow() bool { return t.waits.longest() >= t.waits.slow }

// abandonment records that the transport rejects requests from the leader of a term until a deadline.
type abandonment struct {
	term  uint64
	until time.Time
}

func (a abandonment) covers(term uint64) bool { return a.term == term && time.Now().Before(a.until) }

// startAbandoning makes the transport reject requests from the leader of the given term, and starts an early election to
// replace that leader. It runs in [transport.forward].
//
// Before the election, it replays the leader's last heartbeat to the local Raft instance. That resets Raft's heartbeat
// timeout, so that Raft does not start a competing election. If Raft has already timed out and is a candidate, the heartbeat
// makes it a follower again.
func (t *transport) startAbandoning(term uint64) {
	heartbeat := t.heartbeats.lastOf(term)
	if heartbeat == nil || t.abandoning.covers(term) {
		return
	}
	t.abandoning = abandonment{term, time.Now().Add(lateWindow * t.heartbeatTimeout)}
	handled := make(chan raft.RPCResponse, 1)
	repeated := raft.RPC{Command: heartbeat, RespChan: handled}
	t.downTracker.intercept(repeated)
	t.deliver(repeated)
	select {
	case <-handled:
	case <-t.closed:
	}
	select {
	case t.abandoned <- term:
	default:
	}
}
