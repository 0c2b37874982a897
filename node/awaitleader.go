package node

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// leaderSignal records whether this node knows a leader that serves requests, and when that last changed.
type leaderSignal struct {
	mu      sync.Mutex
	known   bool
	since   time.Time
	changed chan struct{}
}

// AwaitLeader waits for the end of an election that has just begun. It returns as soon as a leader serves requests. It does
// not wait if this node has been without a leader for two heartbeat timeouts. The returned channel is closed the next time
// that a leader is lost or found.
func (n *Node) AwaitLeader(ctx context.Context) (changed <-chan struct{}) {
	for {
		left, changed := n.noteLeader()
		if left <= 0 || ctx.Err() != nil || n.ctx.Err() != nil {
			return changed
		}
		// Poll in addition to waiting on the channel. This node may have wrongly concluded that the leader is down. The leader's
		// next request corrects that mistake, but does not close the channel.
		sleep.UnlessCalled(ctx, min(left, n.cfg.HeartbeatTimeout/10), changed)
	}
}

// noteLeader updates the leaderSignal, and wakes the waiting goroutines if a leader was lost or found. It returns how much
// longer AwaitLeader should wait.
func (n *Node) noteLeader() (left time.Duration, changed <-chan struct{}) {
	s := &n.leader
	s.mu.Lock()
	defer s.mu.Unlock()
	_, elected := n.raft.LeaderWithID()
	status := Status{NodeID: n.ID(), IsLeader: n.Leads(), ElectedID: string(elected), Term: n.raft.CurrentTerm()}
	if known := inSession(n.View(), status) && !n.trans.downTracker.isDown(status.Term); known != s.known {
		close(s.changed)
		s.known = known
		s.since = time.Now()
		s.changed = make(chan struct{})
	}
	if !s.known {
		left = time.Until(s.since.Add(2 * n.cfg.HeartbeatTimeout))
	}
	return left, s.changed
}
