package consensus

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// absenceCheck is how often [absenceTracker.await] checks whether this node still replicates to the
// unreachable member.
const absenceCheck = 50 * time.Millisecond

// absenceTracker lets replication resume quickly when an unreachable member returns. When a
// replication request fails, the error is withheld from the Raft library until the member answers a
// heartbeat again.
//
// The library doubles its backoff after each failed request, up to 10 s, and successful heartbeats
// do not reset it. So a member that returns would get no entries for up to 10 s, and nothing could
// be committed if another member failed during that time. If the library sees only one failure per
// outage, the backoff stays short.
type absenceTracker struct {
	// replicates reports whether this node is the leader in the given term and id is still a
	// member.
	replicates func(id raft.ServerID, term uint64) bool
	// transferTerm is the last term in which this node began a leadership transfer. In that term,
	// [absenceTracker.await] returns at once. A blocked replication goroutine would stall the
	// transfer, and the Raft library refuses all commands during a transfer.
	transferTerm atomic.Uint64
	log          *slog.Logger

	mu sync.Mutex
	// returned holds a channel for each absent member. The channel is closed when the member
	// answers a heartbeat.
	returned map[raft.ServerID]chan struct{}
	// answeredAt holds the time at which each member last answered a heartbeat.
	answeredAt map[raft.ServerID]time.Time
	// logged holds the members whose absence was logged.
	logged map[raft.ServerID]bool
	// failedTransfers maps a member to the term in which a leadership transfer to it failed. The
	// entry is deleted when replication to that member resumes.
	failedTransfers map[raft.ServerID]uint64
}

// transferFailed records a failed leadership transfer to a member.
func (a *absenceTracker) transferFailed(id raft.ServerID, term uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failedTransfers == nil {
		a.failedTransfers = make(map[raft.ServerID]uint64)
	}
	a.failedTransfers[id] = term
}

// replicated records that replication to a member is making progress, which allows leadership
// transfers to that member again.
func (a *absenceTracker) replicated(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.failedTransfers, id)
}

// mayTransferTo reports whether a leadership transfer to the member is safe. It is unsafe after a
// failed transfer in the same term, until replication to the member has resumed.
//
// The failed transfer may have left a replication request queued in the Raft library. A second
// transfer would wait behind that request without a timeout, and the library refuses all commands
// during a transfer. If the term ended during that wait, the library would keep refusing commands
// in all later terms.
func (a *absenceTracker) mayTransferTo(id raft.ServerID, term uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failedTransfers[id] != term
}

// unanswered records that a member has not answered a heartbeat.
func (a *absenceTracker) unanswered(id raft.ServerID, reason error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.logged == nil {
		a.logged = make(map[raft.ServerID]bool)
	}
	if !a.logged[id] {
		a.logged[id] = true
		a.log.Warn("member unreachable", "member", id, "error", reason)
	}
}

// answered records that a member has answered a heartbeat.
func (a *absenceTracker) answered(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.logged[id] {
		delete(a.logged, id)
		a.log.Info("member reachable again", "member", id)
	}
	if a.answeredAt == nil {
		a.answeredAt = make(map[raft.ServerID]time.Time)
	}
	a.answeredAt[id] = time.Now()
	if back, absent := a.returned[id]; absent {
		close(back)
		delete(a.returned, id)
	}
}

// answeredWithin reports whether a member has answered a heartbeat within the given time.
func (a *absenceTracker) answeredWithin(id raft.ServerID, d time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Since(a.answeredAt[id]) < d
}

// await returns when the member answers a heartbeat, or when this node stops replicating to it in
// this term.
func (a *absenceTracker) await(id raft.ServerID, term uint64) {
	back := a.channelOf(id)
	for a.transferTerm.Load() != term && a.replicates(id, term) {
		select {
		case <-back:
			return
		case <-time.After(absenceCheck):
		}
	}
}

func (a *absenceTracker) channelOf(id raft.ServerID) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.returned == nil {
		a.returned = make(map[raft.ServerID]chan struct{})
	}
	if a.returned[id] == nil {
		a.returned[id] = make(chan struct{})
	}
	return a.returned[id]
}

// replicates reports whether this node is the leader in the given term and id is still a member.
func (r *Raft) replicates(id raft.ServerID, term uint64) bool {
	return r.started.Load() && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.StoredServers(), func(s raft.Server) bool { return s.ID == id })
}
