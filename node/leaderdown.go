package node

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderDownAddress is sent instead of the sender's address to mark a pre-vote request for an early election. Such a request
// asks "is the leader down for you too?". A member that runs an older version passes the request to Raft, and Raft denies it
// as long as it knows a leader.
const leaderDownAddress = "refused-by-the-leader"

// position identifies a log entry.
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

// leaderDown records that the leader of a term has refused a connection from this node, or was abandoned for being late.
// failover.go describes the record's states. The fields in the first group never change. The tracker's mutex guards the
// others.
type leaderDown struct {
	// self is this node's ID.
	self string
	term uint64
	// last is this node's last log entry.
	last position
	// deadline is when the record expires.
	deadline time.Time
	// yieldFor is how long this node yields after it grants a pre-vote: it neither asks for pre-votes nor grants one to a
	// different voter.
	yieldFor time.Duration

	// asking is true once this node has tried to ask for pre-votes.
	asking bool
	// grantedTo and grantedAt describe the last pre-vote that this node has granted.
	grantedTo string
	grantedAt time.Time
}

// downTracker keeps the current leaderDown record until a request arrives from a leader or a candidate. The transport passes
// every request through intercept before Raft gets it. So no other member can change this node's log or term while a record
// is valid.
type downTracker struct {
	mu      sync.Mutex
	current *leaderDown
	// received is the last log entry that the transport passed to Raft. Raft may still be writing that entry.
	received position
	// abandoned is the last term that this node has ended with an early election.
	abandoned uint64
}

// record notes that the leader of a term is down, and returns the record. An existing record for that term is kept.
func (t *downTracker) record(self string, term uint64, last position, deadline time.Time, yieldFor time.Duration) *leaderDown {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.current; r == nil || r.term != term {
		t.current = &leaderDown{self: self, term: term, last: last.orNewer(t.received), deadline: deadline, yieldFor: yieldFor}
	}
	return t.current
}

// isDown reports whether the leader of this term was found down and has sent no request since then.
func (t *downTracker) isDown(term uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current != nil && t.current.term == term
}

// intercept inspects a request before Raft gets it. If the request is a pre-vote for an early election, intercept answers it
// and returns true. Any request other than a pre-vote shows that a leader or a candidate exists, so intercept discards the
// leaderDown record.
func (t *downTracker) intercept(rpc raft.RPC) (answered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch q := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		answered = string(q.Addr) == leaderDownAddress
		if answered {
			respondToPreVote(rpc, t.grant(q))
		}
		return answered
	case *raft.AppendEntriesRequest:
		if n := len(q.Entries); n > 0 {
			t.received = position{q.Entries[n-1].Term, q.Entries[n-1].Index}
		}
	}
	t.current = nil
	return false
}

// grant decides whether to grant a pre-vote for an early election. The caller holds the mutex.
func (t *downTracker) grant(q *raft.RequestPreVoteRequest) bool {
	r := t.current
	asker := string(q.ID)
	theirs := position{q.LastLogTerm, q.LastLogIndex}
	switch {
	case !t.valid(r) || q.Term != r.term+1 || r.last.newerThan(theirs):
		return false
	case r.yields() && r.grantedTo != asker:
		return false
	// If both nodes ask and their logs are equal, the lower ID wins. Otherwise each would yield to the other.
	case r.asking && asker > r.self && !theirs.newerThan(r.last):
		return false
	}
	r.grantedTo = asker
	r.grantedAt = time.Now()
	return true
}

// valid reports whether r is the current record, has not expired, and has not led to an election. The caller holds the
// mutex.
func (t *downTracker) valid(r *leaderDown) bool {
	return r != nil && r == t.current && r.term > t.abandoned && time.Now().Before(r.deadline)
}

// yields reports whether this node has granted a pre-vote within the last yieldFor.
func (r *leaderDown) yields() bool { return time.Since(r.grantedAt) < r.yieldFor }

// mayAsk reports whether r is valid, and whether this node may ask for pre-votes now. It marks this node as asking.
func (t *downTracker) mayAsk(r *leaderDown) (valid, may bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.asking = true
	return t.valid(r), !r.yields()
}

// claimElection reports whether this node may begin an early election. It returns true at most once per term.
func (t *downTracker) claimElection(r *leaderDown) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	may := t.valid(r) && !r.yields()
	if may {
		t.abandoned = r.term
	}
	return may
}
