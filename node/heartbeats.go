package node

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// lateWindow is the number of heartbeat timeouts for which a late heartbeat counts.
const lateWindow = 4

// heartbeats tells from the heartbeats that a follower receives whether its leader is late. A healthy leader sends them at
// most a fifth of the heartbeat timeout apart, so a heartbeat is late if it comes half a timeout after the previous one.
//
// A leader is late after two late heartbeats within lateWindow, so that a single stall has no effect. It is also late when it
// has been silent for the timeout.
type heartbeats struct {
	// timeout is the heartbeat timeout.
	timeout time.Duration

	mu sync.Mutex
	// newest is the last heartbeat of the highest term, or nil.
	newest *raft.AppendEntriesRequest
	// last is when that heartbeat came. lastLate and previousLate are when the last two late ones came.
	last, lastLate, previousLate time.Time
	// awake is the time of the last call of running.
	awake time.Time
}

// received records a heartbeat.
func (h *heartbeats) received(q *raft.AppendEntriesRequest, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.newest == nil || q.Term > h.newest.Term:
		h.restart(now)
	case q.Term < h.newest.Term:
		return
	case now.Sub(h.last) >= h.timeout/2:
		h.previousLate = h.lastLate
		h.lastLate = now
	}
	h.newest = q
	h.last = now
}

// restart forgets all delays. The caller holds the mutex.
func (h *heartbeats) restart(now time.Time) {
	h.last = now
	h.lastLate = time.Time{}
	h.previousLate = time.Time{}
}

// running must be called ten times per timeout. If a call comes much later, this process was stalled itself, and the delays
// that it has seen say nothing about the leader.
func (h *heartbeats) running(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stalled(now) {
		h.restart(now)
	}
	h.awake = now
}

// stalled reports whether this process may have made a heartbeat late. The caller holds the mutex.
func (h *heartbeats) stalled(now time.Time) bool { return now.Sub(h.awake) >= h.timeout*4/10 }

// lateLeader returns the leader of the term if it is late, and otherwise "". A long silence does not count, because Raft's
// own election has begun by then.
func (h *heartbeats) lateLeader(term uint64, now time.Time) raft.ServerID {
	h.mu.Lock()
	defer h.mu.Unlock()
	silent := now.Sub(h.last)
	window := lateWindow * h.timeout
	if h.newest == nil || h.newest.Term != term || h.stalled(now) || silent >= window {
		return ""
	}
	if silent >= h.timeout || now.Sub(h.previousLate) < window {
		return raft.ServerID(h.newest.ID)
	}
	return ""
}

// lastOf returns the last heartbeat of the term, or nil if there was none or a later term has begun.
func (h *heartbeats) lastOf(term uint64) *raft.AppendEntriesRequest {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.newest == nil || h.newest.Term != term {
		return nil
	}
	return h.newest
}
