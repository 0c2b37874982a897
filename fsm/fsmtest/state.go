// Package fsmtest runs the state machine without Raft, for tests and benchmarks of other packages.
package fsmtest

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ErrOutcomeUnknown is returned when a [Session] hook interrupts a proposal.
var ErrOutcomeUnknown = errors.New("outcome unknown")

// State applies each command at once, as a log entry of its own. Set its fields before other
// goroutines use it.
type State struct {
	Machine *fsm.StateMachine
	// Index is the Raft index of the last entry. Term is the Raft term of the newest session.
	Index, Term uint64
	// Clock returns the wall clock for commands, in Unix milliseconds. If it is nil, commands keep
	// their own time.
	Clock func() int64
	// Caller is used for commands that have no caller.
	Caller *fsmpb.Caller
	// Applied, if set, is called with each log entry after the entry has been applied.
	Applied func(entry []byte)
	// Observe is like Applied, but also gets the results and the states before and after the entry.
	Observe func(entry []byte, results []fsm.Result, before, after *fsm.View)

	mu sync.Mutex
}

// New returns the state of a new cluster, in its first session.
func New(clusterID string) *State {
	s := &State{Machine: fsm.New()}
	s.BeginAs("n", clusterID)
	return s
}

// Begin starts a leadership session for a new leader. All earlier sessions end.
func (s *State) Begin() *Session { return s.BeginAs("n", "c") }

// BeginAs is like [State.Begin], but sets the leader's node ID, and the cluster ID if the cluster
// has none yet.
func (s *State) BeginAs(nodeID, clusterID string) *Session {
	s.mu.Lock()
	s.Term++
	s.mu.Unlock()
	s.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: nodeID, NewClusterId: clusterID}))
	return s.Session()
}

// Session returns the newest session, without hooks.
func (s *State) Session() *Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Session{state: s, term: s.Term}
}

// View returns the state after the last command.
func (s *State) View() *fsm.View { return s.Machine.View() }

// Propose applies a command in the newest session, and returns its value or its refusal.
func (s *State) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	return s.Session().Propose(ctx, cmd)
}

// Apply is like [State.Propose], but without a context.
func (s *State) Apply(cmd *fsmpb.Command) (any, error) { return s.apply(cmd, s.Session().term) }

// Must applies a command and returns its value. It panics if the command is refused.
func (s *State) Must(cmd *fsmpb.Command) any {
	value, err := s.Apply(cmd)
	if err != nil {
		panic(err)
	}
	return value
}

// RaiseFeatureLevel raises the state to the highest feature level, which allows all commands.
func (s *State) RaiseFeatureLevel() {
	s.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
}

func (s *State) apply(cmd *fsmpb.Command, session uint64) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cmd = proto.CloneOf(cmd)
	cmd.Version = fsm.CommandVersion
	cmd.Session = session
	if s.Clock != nil {
		cmd.WallMs = s.Clock()
	}
	if cmd.GetCaller() == nil {
		cmd.Caller = s.Caller
	}
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
	if err != nil {
		return nil, err
	}
	s.Index++
	before := s.View()
	results, err := s.Machine.Apply(s.Index, s.Term, entry)
	if err != nil {
		return nil, err
	}
	if s.Applied != nil {
		s.Applied(entry)
	}
	if s.Observe != nil {
		s.Observe(entry, results, before, s.View())
	}
	return results[0].Value, results[0].Err()
}

// Session is a leadership session with optional hooks. If Before returns false, the command is not
// applied. If After returns false, the command is applied but its result is lost.
type Session struct {
	Before, After func(*fsmpb.Command) bool

	state *State
	term  uint64
}

// View returns the state after the last command of any session.
func (s *Session) View() *fsm.View { return s.state.View() }

// Propose applies a command, which is refused once another session has begun.
func (s *Session) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	dropped := s.Before != nil && !s.Before(cmd)
	if dropped || ctx.Err() != nil {
		return nil, errors.Join(ErrOutcomeUnknown, ctx.Err())
	}
	value, err := s.state.apply(cmd, s.term)
	if s.After != nil && !s.After(cmd) {
		return nil, ErrOutcomeUnknown
	}
	return value, err
}
