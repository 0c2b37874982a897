// Package statetest provides a replicated state with one replica.
package statetest

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ErrOutcomeUnknown is returned by Propose if a hook returns false.
var ErrOutcomeUnknown = errors.New("outcome unknown")

// Cluster is a replicated state with one replica. It applies commands immediately.
type Cluster struct {
	t       testing.TB
	Machine *fsm.StateMachine
	mu      sync.Mutex
	index   uint64
	Term    uint64
}

// NewCluster returns a cluster with a seed.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	c := &Cluster{t: t, Machine: fsm.New()}
	s := c.Begin()
	_, err := s.Propose(t.Context(), &fsmpb.Command{Body: &fsmpb.Command_InstallSeed{
		InstallSeed: &fsmpb.InstallSeed{Sealed: []byte("sealed"), Fingerprint: "test"},
	}})
	require.NoError(t, err)
	return c
}

// Begin starts the leadership session of a new leader, which ends all earlier ones.
func (c *Cluster) Begin() *Session {
	c.t.Helper()
	c.mu.Lock()
	c.Term++
	s := &Session{cluster: c, term: c.Term}
	c.mu.Unlock()
	_, err := s.Propose(c.t.Context(), &fsmpb.Command{Body: &fsmpb.Command_BeginSession{
		BeginSession: &fsmpb.BeginSession{NodeId: "n", NewClusterId: "c"},
	}})
	require.NoError(c.t, err)
	return s
}

// Apply applies a command and returns its result.
func (c *Cluster) Apply(cmd *fsmpb.Command) fsm.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
	if err != nil {
		panic(err)
	}
	c.index++
	results, err := c.Machine.Apply(c.index, c.Term, entry)
	if err != nil {
		panic(err)
	}
	return results[0]
}

// Ask requests keys for a pod in the newest session.
func (c *Cluster) Ask(pod string, keys uint32) {
	c.t.Helper()
	c.Propose(&fsmpb.Command{Body: &fsmpb.Command_Allocate{Allocate: &fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "default", Name: pod, Uid: pod}, Keys: keys,
	}}})
}

// Propose proposes a command in the newest session and fails the test if it is rejected.
func (c *Cluster) Propose(cmd *fsmpb.Command) {
	c.t.Helper()
	_, err := (&Session{cluster: c, term: c.Term}).Propose(c.t.Context(), cmd)
	require.NoError(c.t, err)
}

// Resume resumes deposits, as an operator does.
func (c *Cluster) Resume() {
	c.t.Helper()
	for a := range c.Machine.View().Accounts() {
		if a.GetStop() != nil {
			c.Propose(&fsmpb.Command{Body: &fsmpb.Command_ResumeDeposits{ResumeDeposits: &fsmpb.ResumeDeposits{
				ChainId: a.GetChainId(), Account: a.GetAddress(), Nonce: a.GetStop().GetNonce(),
			}}})
		}
	}
}

// Status returns the code of the reason why deposits wait.
func (c *Cluster) Status() string { return c.Machine.View().DepositStatus().GetCode() }

// Detail returns the text of the reason why deposits wait.
func (c *Cluster) Detail() string { return c.Machine.View().DepositStatus().GetDetail() }

// States returns the number of deposits by state.
func (c *Cluster) States() map[fsmpb.DepositState]int {
	n := make(map[fsmpb.DepositState]int)
	for d := range c.Machine.View().Deposits(nil) {
		n[d.GetState()]++
	}
	return n
}

// Session is a leadership session. If Before returns false, the command is not applied; if After
// does, its result is lost.
type Session struct {
	cluster *Cluster
	term    uint64
	Before  func(*fsmpb.Command) bool
	After   func(*fsmpb.Command) bool
}

// View returns the applied state.
func (s *Session) View() *fsm.View { return s.cluster.Machine.View() }

// Propose applies a command.
func (s *Session) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	cmd.Version, cmd.Session = fsm.CommandVersion, s.term
	cmd.Caller = &fsmpb.Caller{Name: "leader"}
	if s.Before != nil && !s.Before(cmd) || ctx.Err() != nil {
		return nil, ErrOutcomeUnknown
	}
	result := s.cluster.Apply(cmd)
	if s.After != nil && !s.After(cmd) {
		return nil, ErrOutcomeUnknown
	}
	return result.Value, result.Err()
}
