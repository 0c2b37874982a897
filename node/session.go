package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

// Controller is a control loop that runs on the leader only: it reads the state, observes
// the outside world, acts, and proposes what it observed. It should return soon after its
// context ends, but must be correct even if the process is paused at any instruction and
// continues while another node leads.
type Controller interface {
	// Name returns the controller's name in audit records and in the log.
	Name() string
	// Run works until the context ends. After an error, Run is called again while the
	// session lasts.
	Run(ctx context.Context, s *Session) error
}

// ControllerFunc returns a controller that calls run.
func ControllerFunc(name string, run func(ctx context.Context, s *Session) error) Controller {
	return controllerFunc{name: name, run: run}
}

type controllerFunc struct {
	name string
	run  func(ctx context.Context, s *Session) error
}

// Name implements Controller.
func (d controllerFunc) Name() string { return d.name }

// Run implements Controller.
func (d controllerFunc) Run(ctx context.Context, s *Session) error { return d.run(ctx, s) }

// Session is one uninterrupted leadership of this node.
type Session struct {
	node  *Node
	term  uint64
	queue chan *proposal
	// readers and barriers are unbuffered, so that no request can be left in a buffer without an answer when the session ends.
	readers  chan chan error
	barriers chan chan error
	done     <-chan struct{}
	// firstIndex is the log index at which the session began.
	firstIndex uint64
}

func newSession(n *Node, term uint64) *Session {
	return &Session{
		node: n, term: term, queue: make(chan *proposal, queueLength), readers: make(chan chan error), barriers: make(chan chan error),
		firstIndex: n.View().Meta().GetAppliedIndex(),
	}
}

// View returns the applied state.
func (s *Session) View() *fsm.View { return s.node.View() }

// searchedEntries is how many log entries [Session.WithoutLeader] searches, going back from the start of the session. That is
// enough, because a new leader writes only a few entries before it begins its session.
const searchedEntries = 64

// WithoutLeader returns the period before this session in which the cluster had no working leader. The period runs from the
// last command of an earlier leader to the first entry of this leader. A working leader leaves no such gap, because it writes
// a tick command every TickInterval. Both times are zero if these entries are not found in the log.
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

// run keeps the session open until the context ends, and waits for its proposals and reads. It does not wait for the
// controllers, because one that hangs in a disk or an outside service must not delay the next session.
func (s *Session) run(ctx context.Context) {
	s.done = ctx.Done()
	var workers sync.WaitGroup
	workers.Go(func() { s.coalesce(ctx) })
	workers.Go(func() { s.serveReaders(ctx) })
	workers.Go(func() { serveInRounds(ctx, s.barriers, s.barrier) })
	workers.Go(func() { s.tick(ctx) })
	for _, d := range s.node.controllers {
		s.node.running.Go(func() { s.runController(ctx, d) })
	}
	s.node.session.Store(s)
	s.node.noteLeader()
	<-ctx.Done()
	s.node.session.CompareAndSwap(s, nil)
	s.node.noteLeader()
	workers.Wait()
}

// runController runs a controller, and restarts it whenever it returns before the session has ended. It first waits until
// the controller has returned from the previous session.
func (s *Session) runController(ctx context.Context, d Controller) {
	stopped := make(chan struct{})
	defer close(stopped)
	if !s.node.claimController(ctx, d.Name(), stopped) {
		return
	}
	defer s.node.working.Delete(d.Name())
	defer context.AfterFunc(ctx, func() {
		if s.node.isStuck(stopped) {
			s.node.fail(fmt.Errorf("%w: %s", errStuck, d.Name()))
		}
	})()
	for {
		err := d.Run(ctx, s)
		if ctx.Err() != nil {
			return
		}
		s.node.log.Warn("controller failed: restarting", "duty", d.Name(), "error", err)
		if sleep.For(ctx, controllerPause) != nil {
			return
		}
	}
}

const controllerPause = time.Second

// claimController keeps a controller from running twice at once. It waits until the controller's previous run has stopped, and
// then registers the new run. The caller must close the channel stopped when the new run ends. claimController returns false
// if the context ends first.
func (n *Node) claimController(ctx context.Context, name string, stopped <-chan struct{}) bool {
	for {
		stored, running := n.working.LoadOrStore(name, stopped)
		if !running {
			return true
		}
		previous, _ := stored.(<-chan struct{})
		select {
		case <-previous:
		case <-ctx.Done():
			return false
		}
	}
}

// activeControllers returns the names of running controllers.
func (n *Node) activeControllers() string {
	var names []string
	for name := range n.working.Range {
		if name, ok := name.(string); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
