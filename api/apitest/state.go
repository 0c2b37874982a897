// Package apitest has fakes for tests of the API and its clients: the real state machine without
// Raft, secrets without encryption, and helpers that simulate the leader's controllers.
package apitest

import (
	"sync/atomic"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

// Term is the Raft term and the leadership session of every command.
const Term = 7

// State is a state machine without Raft, with a wall clock that tests set.
type State struct {
	*fsmtest.State
	wallMs atomic.Int64
}

// NewState returns the state of a new cluster. wallMs is its wall clock in Unix milliseconds.
func NewState(nodeID, clusterID string, wallMs int64) *State {
	s := &State{State: &fsmtest.State{Machine: fsm.New(), Term: Term - 1}}
	s.Clock = s.wallMs.Load
	s.SetClock(wallMs)
	s.BeginAs(nodeID, clusterID)
	return s
}

// Applied returns the index of the last command.
func (s *State) Applied() uint64 { return s.View().Meta().GetAppliedIndex() }

// SetClock sets the wall clock of later commands, in Unix milliseconds.
func (s *State) SetClock(wallMs int64) { s.wallMs.Store(wallMs) }
