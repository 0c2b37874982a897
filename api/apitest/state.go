// Package apitest has fakes for tests of the API and its clients: the real state machine without
// Raft, secrets without encryption, and the work of the leader's controllers.
package apitest

import (
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Term is the Raft term and the leadership session of every command.
const Term = 7

// State is a state machine without Raft. Machine and Index may be replaced before others use them.
type State struct {
	Machine *fsm.StateMachine
	// Index of the last command.
	Index uint64

	mu     sync.Mutex
	wallMs int64
}

// NewState returns the state of a new cluster. wallMs is its wall clock in Unix milliseconds.
func NewState(nodeID, clusterID string, wallMs int64) *State {
	s := &State{Machine: fsm.New(), wallMs: wallMs}
	s.Must(&fsmpb.Command{Body: &fsmpb.Command_BeginSession{
		BeginSession: &fsmpb.BeginSession{NodeId: nodeID, NewClusterId: clusterID},
	}})
	return s
}

// View returns the state after the last command.
func (s *State) View() *fsm.View { return s.Machine.View() }

// Applied returns the index of the last command.
func (s *State) Applied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Index
}

// Apply returns the value of a command or its refusal, as Propose of a node does.
func (s *State) Apply(cmd *fsmpb.Command) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cmd = proto.CloneOf(cmd)
	cmd.Version, cmd.Session, cmd.WallMs = fsm.CommandVersion, Term, s.wallMs
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
	if err != nil {
		return nil, err
	}
	s.Index++
	results, err := s.Machine.Apply(s.Index, Term, entry)
	if err != nil {
		return nil, err
	}
	if err := results[0].Err(); err != nil {
		return nil, fmt.Errorf("proposing: %w", err)
	}
	return results[0].Value, nil
}

// Must applies a command that is not rejected.
func (s *State) Must(cmd *fsmpb.Command) {
	if _, err := s.Apply(cmd); err != nil {
		panic(err)
	}
}

// RaiseFeatureLevel allows all commands.
func (s *State) RaiseFeatureLevel() {
	s.Must(&fsmpb.Command{Body: &fsmpb.Command_RaiseFeatureLevel{RaiseFeatureLevel: &fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}}})
}

// SetClock sets the wall clock of later commands, in Unix milliseconds.
func (s *State) SetClock(wallMs int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wallMs = wallMs
}
