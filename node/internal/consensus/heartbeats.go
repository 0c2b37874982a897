package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// ticksPerTimeout is the number of ticks in a heartbeat timeout.
	ticksPerTimeout = 10
	// lateWindow is how long a follower remembers a late heartbeat, in heartbeat timeouts.
	lateWindow = 4
	// longSilence is the number of heartbeat timeouts after which even a patient follower confirms another's doubt.
	longSilence = 2
)

// heartbeats tracks the heartbeats that a follower receives, to detect a late leader. A healthy leader sends them at most a
// fifth of the heartbeat timeout apart, so a heartbeat is late if it comes half a timeout after the previous one.
//
// A leader is late after two late heartbeats within lateWindow, so that a single stall has no effect. It is also late when it
// has been silent for the timeout.
//
// Time is counted in ticks of a goroutine that sleeps between them. If this process is stalled or slow, it makes fewer ticks,
// and so does not blame the leader for its own delays. A patient node skips some of them (patience.go).
type heartbeats struct {
	mu sync.Mutex
	// newest is the last heartbeat of the highest term, or nil.
	newest *raft.AppendEntriesRequest
	// silent counts the ticks since the newest heartbeat arrived, and skipped those that patience has left out meanwhile.
	silent, skipped int
	late            recentDelays
}

// recentDelays has a countdown, in ticks, for each of the last two delays. It reaches 0 when its delay is older than lateWindow.
type recentDelays struct{ last, previous int }

func (d *recentDelays) add() {
	d.previous = d.last
	d.last = lateWindow * ticksPerTimeout
}

func (d *recentDelays) tick() {
	d.last = max(0, d.last-1)
	d.previous = max(0, d.previous-1)
}

func (d *recentDelays) repeated() bool { return d.previous > 0 }

// tick advances the time by one tick. It must be called ticksPerTimeout times per heartbeat timeout. After a stall, the caller
// must not catch up on missed ticks, or the leader would be blamed for this node's delay.
func (h *heartbeats) tick() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.silent++
	h.late.tick()
}

// skipTick records a tick that counts only for [heartbeats.silentForLong].
func (h *heartbeats) skipTick() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.skipped++
}

// received records a heartbeat.
func (h *heartbeats) received(q *raft.AppendEntriesRequest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.newest == nil || q.Term > h.newest.Term:
		h.late = recentDelays{}
	case q.Term < h.newest.Term:
		return
	case h.silent >= ticksPerTimeout/2:
		h.late.add()
	}
	h.newest = q
	h.silent = 0
	h.skipped = 0
}

// lateLeader returns the ID of the term's leader if its heartbeats are late (see [heartbeats]), and otherwise "". It also
// returns "" after lateWindow timeouts without any heartbeat, because the Raft library has begun its own election by then.
func (h *heartbeats) lateLeader(term uint64) raft.ServerID {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.newest == nil || h.newest.Term != term || h.silent >= lateWindow*ticksPerTimeout {
		return ""
	}
	if h.silent > ticksPerTimeout || h.late.repeated() {
		return raft.ServerID(h.newest.ID)
	}
	return ""
}

// silentForLong reports whether the term's leader has sent no heartbeat for longSilence, whatever this node's patience.
func (h *heartbeats) silentForLong(term uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.newest != nil && h.newest.Term == term && h.silent+h.skipped > longSilence*ticksPerTimeout
}

// wasLate reports whether a heartbeat of the term has arrived late within lateWindow.
func (h *heartbeats) wasLate(term uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.newest != nil && h.newest.Term == term && h.late.last > 0
}

// overdue reports whether the next heartbeat is late already.
func (h *heartbeats) overdue() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.newest != nil && h.silent >= ticksPerTimeout/2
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
