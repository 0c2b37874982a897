package consensus

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file and leaderdown.go implement fast failover. When the leader's process ends, its kernel closes its connections
// and refuses new ones. Followers take that as the signal for an early election, instead of waiting for the heartbeat
// timeout. T stands for that timeout below.
//
// With respect to the leader of its term, a follower is in one of these states:
//
//	following    It has no leaderDown record.
//	leader down  It has a valid record. It may grant pre-votes, and may ask for them if it is a voter that is fit to lead.
//	yielding     It has a valid record, and has granted a pre-vote within the last T/4. It does not ask for pre-votes,
//	             and grants them only to the same voter.
//	finished     Its record has expired or has led to an election. It neither grants nor asks.
//
// The transitions are:
//
//	following → leader down    An incoming Raft connection closes, and the leader's port then refuses a connection
//	                           (checkLeader). A timeout is not a refusal. Or the followers abandon a late leader
//	                           (lateleader.go), which counts as a refusal.
//	leader down → yielding     The node grants a pre-vote (grant).
//	yielding → leader down     T/4 passes without a further grant.
//	leader down → finished     A majority of all voters, counting this node, grants its pre-vote (gatherMajority). The
//	                           node passes TimeoutNow to its own Raft, which begins the election (claimElection).
//	leader down or yielding    3T/4 has passed since the leader's last message. Raft's own timeout takes over.
//	  → finished
//	any state → following      A request other than a pre-vote arrives, so a leader or a candidate exists (intercept).
//
// These invariants hold:
//
//  1. A node grants a pre-vote only if the leader of the same term has refused it too. So an early election needs a
//     majority that was refused. This matters because TimeoutNow skips all of Raft's checks, including its own
//     pre-vote: otherwise one wrong refusal would depose a healthy leader.
//  2. A node grants a pre-vote only to a voter whose log is at least as new as its own.
//  3. A node begins at most one early election per term. It does so only before its record expires, and only if it is
//     still a follower in that term. The transport passes no request to Raft between this check and TimeoutNow.
//  4. A node that is sealed, unfit or shutting down grants pre-votes, but never asks for them.
//
// Two rules make a split vote unlikely. Voters begin to ask in the order of their IDs. If two voters with equal logs ask
// each other, only the voter with the higher ID yields.
//
// Raft's safety depends on none of this: the result is an ordinary election that begins early.

const (
	// rankDelay keeps the voters from asking for pre-votes at the same time. The voter with the lowest ID asks at once, the
	// next one waits for one rankDelay, the third for two, and so on.
	rankDelay = 10 * time.Millisecond
	// suspectRanks is the number of extra rankDelays that a node waits if it may be unhealthy itself. Such a node then asks
	// for pre-votes only if no other node has succeeded.
	suspectRanks = 12
	// preVoteInterval is the time between two rounds of pre-votes. Several rounds can be necessary, because other voters may
	// notice a moment later that the leader is down.
	preVoteInterval = 2 * time.Millisecond
)

// LeaderIsDown reports whether the leader of this term was found down, and has sent no request since then.
func (r *Raft) LeaderIsDown(term uint64) bool { return r.trans.downTracker.isDown(term) }

// watchLeader calls checkLeader at each sign that the leader may be down. There are two such signs: an incoming Raft
// connection closes, or the followers agree to abandon a leader whose heartbeats are late (lateleader.go).
func (r *Raft) watchLeader(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.cfg.Link.RaftEnded():
			r.checkLeader(ctx, 0)
		case term := <-r.trans.abandoned:
			r.tellToAbandon(term)
			r.checkLeader(ctx, term)
		}
	}
}

// checkLeader starts an election if the leader is down and a majority of the voters confirms that. The leader counts as down
// if it refuses connections, or if the followers have agreed to abandon it because its heartbeats are late. In the second
// case, abandonedIn is the term of the abandoned leader. Otherwise it is 0.
func (r *Raft) checkLeader(ctx context.Context, abandonedIn uint64) {
	// The early election must begin before the heartbeat timeout makes Raft begin its own.
	timeout := r.trans.patiently(r.cfg.HeartbeatTimeout)
	deadline := r.LastContact().Add(timeout * 3 / 4)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	term := r.CurrentTerm()
	servers := r.Servers()
	_, leader := r.LeaderWithID()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == leader })
	if i < 0 || string(leader) == r.cfg.ID {
		return
	}
	late := abandonedIn == term
	if !late && !r.cfg.Link.Refuses(ctx, string(servers[i].Address)) {
		return
	}
	down := r.trans.downTracker.record(r.cfg.ID, term, r.lastEntry(), deadline, timeout/4)
	r.cfg.Host.LeaderFoundDown()
	voters, quorum := r.votersWithout(leader)
	if r.cfg.Host.MayStand() && r.gatherMajority(ctx, down, voters, quorum) {
		r.trans.campaign(ctx, func() bool {
			if r.State() != raft.Follower || r.CurrentTerm() != term || !r.trans.downTracker.claimElection(down) {
				return false
			}
			if late {
				r.cfg.Host.ReplacesLateLeader()
				r.log.Warn("leader is silent or late: starting an election", "leader", leader, "term", term)
			} else {
				r.log.Warn("leader refuses connections: starting an election", "leader", leader, "term", term)
			}
			return true
		})
	}
}

// votersWithout returns all voters but the leader, and the size of a majority of all voters.
func (r *Raft) votersWithout(leader raft.ServerID) (voters []raft.Server, quorum int) {
	voters = slices.DeleteFunc(r.Servers(), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	quorum = len(voters)/2 + 1
	return slices.DeleteFunc(voters, func(s raft.Server) bool { return s.ID == leader }), quorum
}

// gatherMajority asks for pre-votes until a quorum, including this node, has found the leader down and would elect this node.
// down is this node's own record that the leader is down. The result is false if that record expires or is dropped first, or if
// this node is not a voter.
func (r *Raft) gatherMajority(ctx context.Context, down *leaderDown, voters []raft.Server, quorum int) bool {
	slices.SortFunc(voters, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	rank := slices.IndexFunc(voters, func(s raft.Server) bool { return string(s.ID) == r.cfg.ID })
	if rank < 0 {
		return false
	}
	others := slices.Delete(voters, rank, rank+1)
	if r.suspectsSelf() {
		rank += suspectRanks
	}
	for delay := time.Duration(rank) * rankDelay; sleep.For(ctx, delay) == nil; delay = preVoteInterval {
		switch valid, may := r.trans.downTracker.mayAsk(down); {
		case !valid:
			return false
		case may && 1+r.preVotes(ctx, down, others, quorum-1) >= quorum:
			_, may = r.trans.downTracker.mayAsk(down)
			if may {
				return true
			}
		}
	}
	return false
}

// preVotes asks the voters for pre-votes once, and counts the grants until there are enough. It waits only briefly for a
// voter that does not answer, because the next round asks again.
func (r *Raft) preVotes(ctx context.Context, down *leaderDown, voters []raft.Server, enough int) (granted int) {
	q := r.markedRequest(leaderDownAddress, down.term+1)
	q.LastLogTerm = down.last.term
	q.LastLogIndex = down.last.index
	ctx, cancel := context.WithTimeout(ctx, down.yieldFor/2)
	defer cancel()
	return r.countGrants(ctx, q, voters, enough)
}

// markedRequest builds one of Keysteward's own failover messages, which travel between members as Raft pre-vote requests. It
// puts marker into the field for the sender's address. The receiving transport recognizes the kind of message by that marker.
func (r *Raft) markedRequest(marker string, term uint64) *raft.RequestPreVoteRequest {
	return &raft.RequestPreVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(r.cfg.ID), Addr: []byte(marker)},
		Term:      term,
	}
}

// countGrants sends a request to the voters, and counts their grants until there are enough, all have answered, or the
// context ends.
func (r *Raft) countGrants(ctx context.Context, q *raft.RequestPreVoteRequest, voters []raft.Server, enough int) (granted int) {
	answers := make(chan bool, len(voters))
	for _, s := range voters {
		// The goroutine ends at the latest with the transport's timeout, or when the link is closed.
		go func() {
			var a raft.RequestPreVoteResponse
			answers <- r.trans.RequestPreVote(s.ID, s.Address, q, &a) == nil && a.Granted
		}()
	}
	for left := len(voters); left > 0 && granted < enough; left-- {
		select {
		case yes := <-answers:
			if yes {
				granted++
			}
		case <-ctx.Done():
			return granted
		}
	}
	return granted
}

// lastEntry returns the position of the last entry in the log or in the snapshot, whichever is newer.
func (r *Raft) lastEntry() position {
	stats := r.Stats()
	read := func(of string) (p position) {
		p.term, _ = strconv.ParseUint(stats[of+"_term"], 10, 64)
		p.index, _ = strconv.ParseUint(stats[of+"_index"], 10, 64)
		return p
	}
	return read("last_log").orNewer(read("last_snapshot"))
}
