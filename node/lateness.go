package node

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// lateness tells from the answers to a leader's heartbeats which members it reaches promptly. Heartbeats leave at most a
// fifth of the heartbeat timeout apart, so an answer is late if it comes half a timeout after the previous one.
type lateness struct {
	// timeout is the heartbeat timeout.
	timeout time.Duration

	mu sync.Mutex
	// members is cleared when the term changes.
	term    uint64
	members map[raft.ServerID]answerTimes
}

// answerTimes has the times of a member's last answer, and of its last two late answers.
type answerTimes struct{ last, lastLate, previousLate time.Time }

// lateWindow is the number of heartbeat timeouts for which a late answer or a stall counts.
const lateWindow = 4

// answered records that a member has answered a heartbeat.
func (l *lateness) answered(id raft.ServerID, term uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term < l.term {
		return
	}
	if term > l.term || l.members == nil {
		l.term = term
		l.members = make(map[raft.ServerID]answerTimes)
	}
	times, known := l.members[id]
	if known && now.Sub(times.last) >= l.timeout/2 {
		times.previousLate = times.lastLate
		times.lastLate = now
	}
	times.last = now
	l.members[id] = times
}

// answers reports whether a member has answered a heartbeat within the heartbeat timeout.
func (l *lateness) answers(id raft.ServerID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.members[id].last) < l.timeout
}

// lacksMajority reports whether late answers leave fewer than needed of these members that answer promptly. A member needs
// two late answers to count as late, so that a single stall has no effect. A silent member does not count as prompt.
func (l *lateness) lacksMajority(members []raft.Server, needed int, term uint64, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != l.term {
		return false
	}
	late := 0
	prompt := 0
	for _, m := range members {
		switch times := l.members[m.ID]; {
		case now.Sub(times.previousLate) < lateWindow*l.timeout:
			late++
		case now.Sub(times.last) < l.timeout:
			prompt++
		}
	}
	return late > 0 && prompt < needed
}
