package consensus

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// This file answers pre-votes, which are trial votes that change no term. There are two kinds: this
// package's pre-votes (prevote.go), and the pre-votes that the library sends after its own
// timeouts. The methods of [failureDetector] in this file must be called with its mutex held.

func (d *failureDetector) interceptPreVote(rpc raft.RPC, q *raft.RequestPreVoteRequest) (answered bool) {
	asker := raft.ServerID(q.ID)
	switch string(q.Addr) {
	case leaderDownAddress:
		v := d.verdictFor(asker, q.Term-1)
		granted := v != healthy && d.prefers(asker, position{q.LastLogTerm, q.LastLogIndex})
		if granted {
			d.leader.yieldTo(asker)
		}
		respond(rpc, v, granted)
	case abandonAddress:
		respond(rpc, abandoned, true)
		d.abandon(q.Term)
		d.raft.noteAbandoned(q.Term)
	default:
		if !strings.Contains(string(q.Addr), ":") {
			// This is no address, but the marker of a question that only other versions ask. They
			// could mistake an answer of the library, which has no verdict.
			respond(rpc, healthy, false)
			return true
		}
		if d.allowsElectionBy(asker) {
			d.noteRival(asker, position{q.LastLogTerm, q.LastLogIndex})
			return false
		}
		respond(rpc, healthy, false)
	}
	return true
}

// verdictFor returns the verdict on the leader of a term, or healthy if the asker would not be a
// better leader.
func (d *failureDetector) verdictFor(asker raft.ServerID, term uint64) verdict {
	if d.raft.State() == raft.Leader || term < d.leader.term {
		return healthy
	}
	if term > d.leader.term { // That leader has not reached this node. Its silence counts from now.
		d.watchLeader(term, raft.Server{})
	}
	d.leader.requestedAt = time.Now()
	d.reviewSoon()
	if !d.isFitSuccessor(d.leader.voters[asker]) {
		return healthy
	}
	d.inferRefusal(asker)
	return d.verdict()
}

// inferRefusal handles the case that this node does not know who leads, for example just after it
// has started. If all other voters except the asker refuse connections, the leader must be one of
// them, so the leader counts as refusing.
func (d *failureDetector) inferRefusal(asker raft.ServerID) {
	l := d.leader
	if l.server.ID != "" {
		return
	}
	others, _ := d.raft.otherVoters(asker)
	l.refusedSince = time.Time{}
	mayLead := func(s raft.Server) bool { return l.voters[s.ID] == nil || l.voters[s.ID].refusedSince.IsZero() }
	if len(others) > 0 && !slices.ContainsFunc(others, mayLead) {
		l.refusedSince = l.voters[others[0].ID].refusedSince
	}
}

// prefers reports whether this node would elect the asker, rather than itself or another voter.
func (d *failureDetector) prefers(asker raft.ServerID, theirs position) bool {
	l := d.leader
	hasChosen := d.yields() && l.yieldedTo != asker
	if !d.isLogFrozen() || hasChosen || !l.stoodAt.IsZero() || d.raft.newestTerm() > l.term {
		return false
	}
	own := d.lastEntry()
	competes := time.Since(l.competedAt) < d.yieldTime() && !d.yields()
	if competes && own == theirs { // The lower ID wins: if both yielded, neither would stand.
		return string(asker) < d.raft.cfg.ID
	}
	return !own.newerThan(theirs)
}

// allowsElectionBy reports whether a pre-vote of the library's kind may be passed on to the
// library. The library would grant such a pre-vote even when that only disrupts an election.
func (d *failureDetector) allowsElectionBy(asker raft.ServerID) bool {
	cannotVote := d.raft.waits.delay().pending >= d.timeout
	hasChosen := d.yields() && d.leader.yieldedTo != asker && !d.isStuck()
	noBetter := d.hasAbandoned() && asker == d.leader.server.ID
	// After this node has stored its vote, the other voters may still have to store theirs.
	electing := d.isStanding() || d.raft.stable.wroteWithin(d.timeout/2+d.raft.electionDiskTime()/2)
	return !cannotVote && !hasChosen && !electing && !noBetter
}

// isStuck reports whether this package's pre-votes have led to no election for too long. They must
// not block the library's pre-votes forever.
func (d *failureDetector) isStuck() bool {
	return !d.leader.downSince.IsZero() && time.Since(d.leader.downSince) > abandonFor*d.timeout
}

// noteRival records that a better candidate has sent a pre-vote of the library's kind. A better
// candidate has a newer log than this node, or the same log and a lower ID.
func (d *failureDetector) noteRival(asker raft.ServerID, theirs position) {
	own := d.lastEntry()
	winsTie := own == theirs && string(asker) < d.raft.cfg.ID
	if winsTie || theirs.newerThan(own) {
		d.leader.rivalAt = time.Now()
	}
}

// isOvertaken reports whether this node has supported another candidate while it waited for the
// answer to one of the library's pre-votes. That answer must then not count: if two such requests
// crossed, both nodes would become candidates and split the vote. isOvertaken locks the mutex
// itself.
func (d *failureDetector) isOvertaken(q *raft.RequestPreVoteRequest, sent time.Time) bool {
	if string(q.Addr) == leaderDownAddress || string(q.Addr) == abandonAddress {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	hasChosen := d.yields() && !d.isStuck()
	return hasChosen || d.leader.rivalAt.After(sent)
}

func (p *preVoteState) yieldTo(voter raft.ServerID) {
	p.yieldedTo = voter
	p.yieldedAt = time.Now()
}

// yields reports whether this node waits for another voter's election. This node then neither
// competes nor supports a third voter.
func (d *failureDetector) yields() bool { return time.Since(d.leader.yieldedAt) < d.yieldTime() }

func (d *failureDetector) yieldTime() time.Duration { return d.silentAfter() / 2 }

// verdictPrefix marks a verdict. Our answers to pre-votes carry this prefix and the verdict in the
// field for the sender's address.
const verdictPrefix = "the leader is "

func respond(rpc raft.RPC, v verdict, granted bool) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(verdictPrefix + v)}
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Granted: granted}, nil)
}

func verdictIn(a raft.RequestPreVoteResponse) (v verdict, has bool) {
	text, has := strings.CutPrefix(string(a.Addr), verdictPrefix)
	return verdict(text), has
}

// position identifies a log entry.
type position struct{ term, index uint64 }

func (p position) newerThan(o position) bool {
	laterInTerm := p.term == o.term && p.index > o.index
	return p.term > o.term || laterInTerm
}

func (p position) orNewer(o position) position {
	if o.newerThan(p) {
		return o
	}
	return p
}

func (d *failureDetector) lastEntry() position { return d.raft.lastEntry().orNewer(d.received) }

// lastEntry returns the position of the last entry in the log or in the snapshot, whichever is
// newer.
func (r *Raft) lastEntry() position {
	stats := r.Stats()
	return positionIn(stats, "last_log").orNewer(positionIn(stats, "last_snapshot"))
}

func (r *Raft) lastSnapshot() position { return positionIn(r.Stats(), "last_snapshot") }

func positionIn(stats map[string]string, of string) (p position) {
	p.term, _ = strconv.ParseUint(stats[of+"_term"], 10, 64)
	p.index, _ = strconv.ParseUint(stats[of+"_index"], 10, 64)
	return p
}
