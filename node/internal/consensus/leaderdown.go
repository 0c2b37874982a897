package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderDownAddress marks a pre-vote request as the question "is the leader down for you too?". It is sent in place of the
// sender's address. If a majority says yes, the sender starts an election without waiting for the heartbeat timeout.
//
// A member that runs an older version treats the request as an ordinary pre-vote, and denies it as long as it knows a leader.
const leaderDownAddress = "refused-by-the-leader"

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

// leaderDown records that this node considers the leader of a term to be down. Either the leader's port refused a connection,
// or the followers gave up on the leader because its heartbeats were late. The record lets this node take part in an election
// before the heartbeat timeout (see failover.go).
//
// The fields from self to yieldFor never change. downTracker.mu guards the others.
type leaderDown struct {
	// self is this node's ID.
	self string
	term uint64
	// last is this node's last log entry.
	last position
	// deadline is when the record expires.
	deadline time.Time
	// yieldFor is how long this node backs off after it grants a pre-vote, to avoid a split vote. During that time it neither
	// asks for pre-votes nor grants one to a different voter.
	yieldFor time.Duration

	// asking is true once this node has tried to ask for pre-votes.
	asking bool
	// grantedTo and grantedAt describe the last pre-vote that this node has granted.
	grantedTo string
	grantedAt time.Time
}

// downTracker tracks whether this node considers its leader to be down. The transport shows it every incoming request before
// Raft gets it (see intercept), and any request from a leader or a candidate discards the leaderDown record. So as long as
// the record is valid, no other member has changed this node's log or term.
type downTracker struct {
	mu      sync.Mutex
	current *leaderDown
	// received is the last log entry that the transport passed to Raft. Raft may still be writing that entry.
	received position
	// abandoned is the last term in which this node found the leader down and started an early election.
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
	// Break the tie if two nodes with equal logs ask each other for a pre-vote: the node with the lower ID denies it. If both
	// granted it, both would back off, and neither would start the election.
	case r.asking && asker > r.self && !theirs.newerThan(r.last):
		return false
	}
	r.grantedTo = asker
	r.grantedAt = time.Now()
	return true
}

// valid reports whether this node may still act on r, its finding that the leader is down. That ends when r is discarded or
// expires, or when this node starts an election because of it. The caller holds the mutex.
func (t *downTracker) valid(r *leaderDown) bool {
	return r != nil && r == t.current && r.term > t.abandoned && time.Now().Before(r.deadline)
}

// yields reports whether this node has granted a pre-vote within the last yieldFor.
func (r *leaderDown) yields() bool { return time.Since(r.grantedAt) < r.yieldFor }

// mayAsk is called before this node asks the other voters for pre-votes. valid is false if r, its finding that the leader is
// down, no longer applies. may is false while the node backs off in favor of another voter. mayAsk also sets r.asking, which
// grant uses to break ties.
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
