package consensus

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// This file answers pre-votes: ours (prevote.go), and those that the library sends after its own timeouts. The methods of [watch] in
// it need its mutex.

func (w *watch) interceptPreVote(rpc raft.RPC, q *raft.RequestPreVoteRequest) (answered bool) {
	asker := raft.ServerID(q.ID)
	switch string(q.Addr) {
	case leaderDownAddress:
		v := w.verdictFor(asker, q.Term-1)
		granted := v != well && w.prefers(asker, position{q.LastLogTerm, q.LastLogIndex})
		if granted {
			w.leader.yieldTo(asker)
		}
		respond(rpc, v, granted)
	case abandonAddress:
		respond(rpc, abandoned, true)
		w.abandon(q.Term)
		w.raft.noteAbandoned(q.Term)
	case doubtAddress:
		v := w.verdictFor(asker, q.Term)
		respond(rpc, v, v != well)
	case testWriteAddress:
		w.raft.queueTestWrite(rpc)
	default:
		if w.allowsElectionBy(asker) {
			w.noteRival(asker, position{q.LastLogTerm, q.LastLogIndex})
			return false
		}
		respond(rpc, well, false)
	}
	return true
}

// verdictFor returns the verdict on the leader of a term, or well if the asker would be no better.
func (w *watch) verdictFor(asker raft.ServerID, term uint64) verdict {
	if w.raft.State() == raft.Leader || term < w.leader.term {
		return well
	}
	if term > w.leader.term { // That leader has not reached this node. Its silence counts from now.
		w.follow(term, raft.Server{})
	}
	w.leader.askedAt = time.Now()
	w.reviewSoon()
	if !w.passes(w.leader.voters[asker]) {
		return well
	}
	w.inferRefusal(asker)
	return w.verdict()
}

// inferRefusal serves a node that does not know the leader, as just after its start. If all voters but the asker refuse connections,
// so does the leader.
func (w *watch) inferRefusal(asker raft.ServerID) {
	l := w.leader
	if l.server.ID != "" {
		return
	}
	others, _ := w.raft.otherVoters(asker)
	l.refusedSince = time.Time{}
	mayLead := func(s raft.Server) bool { return l.voters[s.ID] == nil || l.voters[s.ID].refusedSince.IsZero() }
	if len(others) > 0 && !slices.ContainsFunc(others, mayLead) {
		l.refusedSince = l.voters[others[0].ID].refusedSince
	}
}

// prefers reports whether this node would elect the asker, rather than itself or another voter.
func (w *watch) prefers(asker raft.ServerID, theirs position) bool {
	l := w.leader
	hasChosen := w.yields() && l.yieldedTo != asker
	if !w.holdsLog() || hasChosen || !l.stoodAt.IsZero() || w.raft.newestTerm() > l.term {
		return false
	}
	own := w.lastEntry()
	competes := time.Since(l.competedAt) < w.yieldTime() && !w.yields()
	if competes && own == theirs { // If both yielded, neither would stand.
		return string(asker) < w.raft.cfg.ID
	}
	return !own.newerThan(theirs)
}

// allowsElectionBy reports whether the library may answer its own pre-vote. It would grant one that only spoils an election.
func (w *watch) allowsElectionBy(asker raft.ServerID) bool {
	cannotVote := w.raft.waits.delay().pending >= w.timeout
	hasChosen := w.yields() && w.leader.yieldedTo != asker && !w.isStuck()
	noBetter := w.hasAbandoned() && asker == w.leader.server.ID
	// After this node has stored its vote, the other voters may still have to store theirs.
	electing := w.isStanding() || w.raft.stable.wroteWithin(w.timeout/2+w.raft.storingTime()/2)
	return !cannotVote && !hasChosen && !electing && !noBetter
}

// isStuck reports whether our pre-votes have led to no election. They must not block the library's for good.
func (w *watch) isStuck() bool {
	return !w.leader.downSince.IsZero() && time.Since(w.leader.downSince) > abandonFor*w.timeout
}

// noteRival notes the library's pre-vote of a voter that comes before this node, by its log or else by its ID.
func (w *watch) noteRival(asker raft.ServerID, theirs position) {
	own := w.lastEntry()
	winsTie := own == theirs && string(asker) < w.raft.cfg.ID
	if winsTie || theirs.newerThan(own) {
		w.leader.rivalAt = time.Now()
	}
}

// isOvertaken reports whether this node has supported another one while it waited for the answer to a pre-vote of the library. If
// two such requests cross, both nodes would stand, and split the vote. It takes the mutex itself.
func (w *watch) isOvertaken(q *raft.RequestPreVoteRequest, sent time.Time) bool {
	if slices.Contains([]string{leaderDownAddress, abandonAddress, doubtAddress, testWriteAddress}, string(q.Addr)) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	hasChosen := w.yields() && !w.isStuck()
	return hasChosen || w.leader.rivalAt.After(sent)
}

func (p *preVote) yieldTo(voter raft.ServerID) {
	p.yieldedTo = voter
	p.yieldedAt = time.Now()
}

// yields reports whether this node waits for another voter's election. It then neither competes nor supports a third one.
func (w *watch) yields() bool { return time.Since(w.leader.yieldedAt) < w.yieldTime() }

func (w *watch) yieldTime() time.Duration { return w.silentAfter() / 2 }

// verdictPrefix begins the sender's address in our answers to pre-votes. Version 0.5.0 and older send no verdict.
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

func (w *watch) lastEntry() position { return w.raft.lastEntry().orNewer(w.received) }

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
