package facts

import (
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node"
)

// requesterHeader has the ID of the member that asks for a report.
const requesterHeader = "X-Keysteward-Member"

// oneWayLinks finds the members that ask this node for its report while it cannot reach them.
// Unlike other unreachable members, they are known to run.
type oneWayLinks struct {
	mu sync.Mutex
	// requests has an entry for each unreachable member.
	requests map[string]requestTimes
}

// requestTimes has the times of a member's first and last request since it became unreachable.
type requestTimes struct{ first, last time.Time }

// IsRecent reports whether the member is still asking. It allows three intervals, because a member
// whose requests time out asks only once in two intervals.
func (t requestTimes) isRecent() bool { return time.Since(t.last) < 3*ReportInterval }

func (l *oneWayLinks) recordRequest(member string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if before, unreachable := l.requests[member]; unreachable {
		now := time.Now()
		if !before.isRecent() {
			before.first = now
		}
		l.requests[member] = requestTimes{first: before.first, last: now}
	}
}

// recordAnswers updates the set of unreachable members. It also includes the members that fail the
// leader's status polls, because those polls open new connections more often than requests for
// reports do.
func (l *oneWayLinks) recordAnswers(peers []node.Peer, answers map[string]MemberReport) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := map[string]requestTimes{}
	for _, p := range peers {
		if answers[p.ID].Unreachable || p.Silent {
			next[p.ID] = l.requests[p.ID]
		}
	}
	l.requests = next
}

func (l *oneWayLinks) members() (ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, times := range l.requests {
		// A starting node asks the others shortly before they can reach it again, so a brief
		// one-way link is normal.
		isPersistent := times.last.Sub(times.first) >= 3*ReportInterval
		if isPersistent && times.isRecent() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
