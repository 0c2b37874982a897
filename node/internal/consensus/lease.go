package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// pendingHeartbeat is a heartbeat whose answer is awaited in the background.
type pendingHeartbeat struct {
	// done is closed once response and err are set.
	done     chan struct{}
	response raft.AppendEntriesResponse
	err      error
}

// heartbeat sends a heartbeat. The library cannot change a leader's lease, so it is extended here:
// while [transport.mayExtendLease] is true, heartbeat returns an empty response without waiting for
// the real one. An empty response renews the lease, but acknowledges no entry and confirms no read.
func (t *transport) heartbeat(
	id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	pending := t.startHeartbeat(id, to, *q)
	for !t.mayExtendLease(id) {
		select {
		case <-pending.done:
			*a = pending.response
			return pending.err
		case <-time.After(t.heartbeatTimeout / ticksPerTimeout):
		}
	}
	*a = raft.AppendEntriesResponse{}
	return nil
}

// mayExtendLease reports whether this node has a reason to extend its lease, and the member has
// answered within the extended lease. A single stall of this process is reason enough, because the
// lease would otherwise expire during a second stall.
func (t *transport) mayExtendLease(id raft.ServerID) bool {
	overloaded := t.patience.Load() > 1 || t.stalledRecently()
	return overloaded && t.absences.answeredWithin(id, maxPatience*t.heartbeatTimeout)
}

// startHeartbeat sends a heartbeat, unless the member has not answered the previous heartbeat of
// this term yet. It then returns that pending heartbeat.
func (t *transport) startHeartbeat(
	id raft.ServerID, to raft.ServerAddress, q raft.AppendEntriesRequest,
) *pendingHeartbeat {
	type memberInTerm struct {
		id   raft.ServerID
		term uint64
	}
	key := memberInTerm{id, q.Term}
	stored, sent := t.pendingHeartbeats.LoadOrStore(key, &pendingHeartbeat{done: make(chan struct{})})
	pending, _ := stored.(*pendingHeartbeat)
	if sent {
		return pending
	}
	// The goroutine ends at the latest with the transport's timeout, or when the link is closed.
	go func() {
		defer close(pending.done)
		defer t.pendingHeartbeats.Delete(key)
		pending.err = t.NetworkTransport.AppendEntries(id, t.dialTarget(id, to), &q, &pending.response)
		if pending.err == nil {
			t.absences.answered(id)
		} else if t.absences.replicates(id, q.Term) {
			t.absences.unanswered(id, pending.err)
		}
	}()
	return pending
}
