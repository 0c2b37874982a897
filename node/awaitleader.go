package node

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// leaderSignal records whether this node knows a leader that serves requests, and when that last
// changed.
type leaderSignal struct {
	mu    sync.Mutex
	known bool
	term  uint64
	since time.Time
	// unchanged is canceled, by a call of change, when a leader is lost or found.
	unchanged context.Context
	change    context.CancelFunc
}

func (s *leaderSignal) renew() { s.unchanged, s.change = context.WithCancel(context.Background()) }

// UntilLeaderChanges returns a child of ctx that is canceled when this node loses or finds a
// leader. With this context, a request to an unresponsive leader can end before its timeout.
func (n *Node) UntilLeaderChanges(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	n.leader.mu.Lock()
	defer n.leader.mu.Unlock()
	stop := context.AfterFunc(n.leader.unchanged, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// AwaitLeader waits until a leader serves requests, so that a short election does not fail a
// request. It gives up once this node has been without a leader for two heartbeat timeouts. The
// returned channel is closed the next time that a leader is lost or found.
func (n *Node) AwaitLeader(ctx context.Context) (changed <-chan struct{}) {
	for {
		left, changed := n.noteLeader()
		if left <= 0 || ctx.Err() != nil || n.ctx.Err() != nil {
			return changed
		}
		// Poll in addition to waiting on the channel. This node may have wrongly concluded that the
		// leader is down. The leader's next request corrects that mistake, but does not close the
		// channel.
		sleep.UnlessCalled(ctx, min(left, n.cfg.HeartbeatTimeout/10), changed)
	}
}

// noteLeader updates the leaderSignal, and wakes the waiting goroutines if a leader was lost or
// found. It returns how much longer AwaitLeader should wait.
func (n *Node) noteLeader() (left time.Duration, changed <-chan struct{}) {
	s := &n.leader
	s.mu.Lock()
	defer s.mu.Unlock()
	_, elected := n.raft.LeaderWithID()
	status := Status{NodeID: n.ID(), IsLeader: n.Leads(), ElectedID: string(elected), Term: n.raft.CurrentTerm()}
	known := inSession(n.View(), status) && !n.raft.LeaderIsDown(status.Term)
	termChanged := known && status.Term != s.term
	if known != s.known || termChanged {
		s.change()
		s.renew()
		s.known = known
		s.term = status.Term
		s.since = time.Now()
	}
	if !s.known {
		left = time.Until(s.since.Add(2 * n.cfg.HeartbeatTimeout))
	}
	return left, s.unchanged.Done()
}
