// Package statetest provides the state machine without Raft, with a seed installed, for tests of
// the Ethereum packages.
package statetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

// Cluster is a replicated state with one replica. It applies commands immediately.
type Cluster struct {
	*fsmtest.State
	t testing.TB
}

// NewCluster returns a cluster with a seed.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	c := &Cluster{t: t, State: fsmtest.New("c")}
	c.Caller = &fsmpb.Caller{Name: "leader"}
	c.Must(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: []byte("sealed"), Fingerprint: "test"}))
	return c
}

// Ask requests keys for a pod in the newest session.
func (c *Cluster) Ask(pod string, keys uint32) {
	c.t.Helper()
	c.Propose(fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "default", Name: pod, Uid: pod}, Keys: keys,
	}))
}

// Propose proposes a command in the newest session and fails the test if it is rejected.
func (c *Cluster) Propose(cmd *fsmpb.Command) {
	c.t.Helper()
	_, err := c.Apply(cmd)
	require.NoError(c.t, err)
}

// Resume resumes deposits, as an operator does.
func (c *Cluster) Resume() {
	c.t.Helper()
	for a := range c.Machine.View().Accounts() {
		if stop := c.Machine.View().StopOf(a); stop != nil {
			c.Propose(fsmpb.NewCommand(&fsmpb.ResumeDeposits{
				ChainId: a.GetChainId(), Account: a.GetAddress(), Nonce: stop.GetNonce(),
			}))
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
