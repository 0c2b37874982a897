package node

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
)

// Session is one uninterrupted leadership of this node. It runs the controllers, and cancels them
// when it ends. leadership.go decides when a session begins and ends. These invariants hold:
//
//   - Every command that the session proposes carries the session's number, which is a Raft term.
//     The state machine refuses the command if it enters the log in another term. So a former
//     leader's late proposal has no effect.
//   - [Node.Leads] is true only while a session runs. Winning the election is not enough.
//   - A controller can outlive its session. The next session starts that controller only after its
//     previous run has returned ([Node.claimController]).
type Session struct {
	node  *Node
	term  uint64
	queue chan *proposal
	// readers and barriers are unbuffered, so that no request can be left in a buffer without an
	// answer when the session ends.
	readers  chan chan error
	barriers chan chan error
	done     <-chan struct{}
	// firstIndex is the log index at which the session began.
	firstIndex uint64
}

func newSession(n *Node, term uint64) *Session {
	return &Session{
		node:       n,
		term:       term,
		queue:      make(chan *proposal, queueLength),
		readers:    make(chan chan error),
		barriers:   make(chan chan error),
		firstIndex: n.View().Meta().GetAppliedIndex(),
	}
}

// View returns the applied state.
func (s *Session) View() *fsm.View { return s.node.View() }

// searchedEntries is how many log entries [Session.WithoutLeader] searches, going back from the
// start of the session. That is enough, because a new leader writes only a few entries before it
// begins its session.
const searchedEntries = 64

// WithoutLeader returns the period before this session in which the cluster had no working leader.
// The period runs from the last command of an earlier leader to the first entry of this leader. A
// working leader leaves no such gap, because it writes a tick command every TickInterval. Both
// times are zero if these entries are not found in the log.
func (s *Session) WithoutLeader() (from, to time.Time) {
	for back := range min(s.firstIndex, searchedEntries) {
		var entry raft.Log
		if s.node.folder.Log.GetLog(s.firstIndex-back, &entry) != nil {
			break
		}
		if entry.Term == s.term {
			to = entry.AppendedAt
		} else if entry.Type == raft.LogCommand && !entry.AppendedAt.IsZero() && !to.IsZero() {
			return entry.AppendedAt, to
		}
	}
	return time.Time{}, time.Time{}
}

// run keeps the session open until the context ends, and waits for its proposals and reads. It does
// not wait for the controllers, because a controller that is blocked on a disk or an external
// service must not delay the next session. It first raises the feature level to the given one.
func (s *Session) run(ctx context.Context, level uint32) {
	s.done = ctx.Done()
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { s.coalesce(ctx) })
	if !s.reachLevel(ctx, level) {
		return
	}
	workers.Go(func() { s.serveReaders(ctx) })
	workers.Go(func() { serveInRounds(ctx, s.barriers, s.barrier) })
	workers.Go(func() { s.tick(ctx) })
	for _, controller := range s.node.controllers {
		s.node.running.Go(func() { s.runController(ctx, controller) })
	}
	s.node.session.Store(s)
	s.node.noteLeader()
	<-ctx.Done()
	s.node.session.CompareAndSwap(s, nil)
	s.node.noteLeader()
}
