package node

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// refusedAddress takes the place of the sender's address in pre-votes that ask "were you refused too?". Raft denies them while it has
// a leader, and so do members of older versions.
const refusedAddress = "refused-by-the-leader"

// position is that of a log entry.
type position struct{ term, index uint64 }

func (p position) newerThan(o position) bool {
	return p.term > o.term || p.term == o.term && p.index > o.index
}

func (p position) orNewer(o position) position {
	if o.newerThan(p) {
		return o
	}
	return p
}

// refusal says that the leader of a term has refused this node's connection. Its first fields never change.
type refusal struct {
	self      string
	term      uint64
	last      position
	deadline  time.Time
	standBack time.Duration // for which a grant binds

	asking    bool
	grantedTo string
	grantedAt time.Time
}

// refusals holds the refusal until a leader or a candidate is heard. The transport shows it every request before Raft gets that,
// so the log and the term are the same for as long as a refusal holds.
type refusals struct {
	mu       sync.Mutex
	current  *refusal
	received position // newest entry handed to Raft, which may still be writing it
	stood    uint64   // last term that this node has ended
}

func (f *refusals) note(self string, term uint64, last position, deadline time.Time, standBack time.Duration) *refusal {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.current; r == nil || r.term != term {
		f.current = &refusal{self: self, term: term, last: last.orNewer(f.received), deadline: deadline, standBack: standBack}
	}
	return f.current
}

// refused reports whether the leader of this term has refused a connection and was not heard since.
func (f *refusals) refused(term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current != nil && f.current.term == term
}

// see reports whether it has answered the request in Raft's place.
func (f *refusals) see(rpc raft.RPC) (answered bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch q := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		answered = string(q.Addr) == refusedAddress
		if answered {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}, Granted: f.grant(q)}, nil)
		}
		return answered
	case *raft.AppendEntriesRequest:
		if n := len(q.Entries); n > 0 {
			f.received = position{q.Entries[n-1].Term, q.Entries[n-1].Index}
		}
	}
	f.current = nil
	return false
}

func (f *refusals) grant(q *raft.RequestPreVoteRequest) bool {
	r := f.current
	asker := string(q.ID)
	theirs := position{q.LastLogTerm, q.LastLogIndex}
	switch {
	case !f.holds(r) || q.Term != r.term+1 || r.last.newerThan(theirs):
		return false
	case r.standsBack() && r.grantedTo != asker:
		return false
	case r.asking && asker > r.self && !theirs.newerThan(r.last): // or two voters would stand back for each other
		return false
	}
	r.grantedTo = asker
	r.grantedAt = time.Now()
	return true
}

func (f *refusals) holds(r *refusal) bool {
	return r != nil && r == f.current && r.term > f.stood && time.Now().Before(r.deadline)
}

func (r *refusal) standsBack() bool { return time.Since(r.grantedAt) < r.standBack }

// ask reports whether the refusal holds, and whether this node may ask for pre-votes now.
func (f *refusals) ask(r *refusal) (holds, may bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r.asking = true
	return f.holds(r), !r.standsBack()
}

// stand reports whether this node may begin an election, which it does once in a term.
func (f *refusals) stand(r *refusal) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	may := f.holds(r) && !r.standsBack()
	if may {
		f.stood = r.term
	}
	return may
}
