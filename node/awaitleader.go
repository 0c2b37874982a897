package node

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// leaderSignal says since when this node has, or lacks, a leader that serves requests.
type leaderSignal struct {
	mu      sync.Mutex
	known   bool
	since   time.Time
	changed chan struct{}
}

// AwaitLeader waits for an election that has just begun. It returns when a leader serves requests, and at once in a cluster that
// has lacked one for longer than an election takes. The channel is closed when the leader is lost or found.
func (n *Node) AwaitLeader(ctx context.Context) (changed <-chan struct{}) {
	for {
		left, changed := n.noteLeader()
		if left <= 0 || ctx.Err() != nil || n.ctx.Err() != nil {
			return changed
		}
		// A leader that refused wrongly is only heard again, which has no signal.
		sleep.UnlessCalled(ctx, min(left, n.cfg.HeartbeatTimeout/10), changed)
	}
}

// noteLeader wakes those who wait if the leader was lost or found. It returns for how long waiting is still worthwhile.
func (n *Node) noteLeader() (left time.Duration, changed <-chan struct{}) {
	s := &n.leader
	s.mu.Lock()
	defer s.mu.Unlock()
	_, elected := n.raft.LeaderWithID()
	status := Status{NodeID: n.ID(), IsLeader: n.Leads(), ElectedID: string(elected), Term: n.raft.CurrentTerm()}
	if known := inSession(n.View(), status) && !n.trans.refusals.refused(status.Term); known != s.known {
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
