package overview

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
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

// isRecent reports whether the member is still asking. It allows three intervals, because a member
// whose requests time out asks only once in two intervals.
func (t requestTimes) isRecent() bool { return time.Since(t.last) < 3*reportInterval }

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
func (l *oneWayLinks) recordAnswers(peers []node.Peer, answers map[string]receivedReport) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := map[string]requestTimes{}
	for _, p := range peers {
		if answers[p.ID].unreachable || p.Silent {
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
		isPersistent := times.last.Sub(times.first) >= 3*reportInterval
		if isPersistent && times.isRecent() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// cannotDial returns the names of the members that cannot dial the member id, although it runs.
// Either it reaches them, or others have reached it for longer than a restart would explain.
func (ov *fullOverview) cannotDial(id string, broken []node.BrokenLink) (names []string) {
	for _, m := range ov.cluster.Members {
		r := ov.reports[m.ID]
		isOneWay := !r.unreachable && slices.Contains(r.CannotDial, id)
		staysBroken := slices.ContainsFunc(broken, func(l node.BrokenLink) bool {
			return l.From == m.ID && l.To == id && ov.at.Sub(l.Since) >= memberGrace
		})
		if isOneWay || staysBroken {
			names = append(names, m.Name)
		}
	}
	return names
}

func undialableItem(m wire.MemberFigures, by []string) item {
	return item{
		kind:    attention.MemberUndialable,
		object:  m.ID,
		title:   m.Name + " runs, but cannot be dialed",
		command: clusterStatusCommand,
		text: "Connections to it fail from " + strings.Join(by, ", ") + ", although it runs. " +
			"Members must dial each other to elect a leader, to replicate and to sign.",
		action: "Check the firewalls and network policies for its Raft port, " +
			"and the address and certificate of its name.",
	}
}
