//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/test/programs"
)

// The worst case of each kind: a leader is killed after it logged a transaction but before it sent it; a leader is
// paused; an isolated leader continues with a transaction that is not logged. make crash runs all cases.
func TestDepositsSurviveTheirLeaders(t *testing.T) {
	t.Parallel()
	p := program{keysteward: programs.Path(t, "keysteward-failpoints"), geth: programs.Path(t, "geth"), nodes: 3, crash: true}
	s, err := startCluster(t.Context(), p, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			for _, name := range []string{"n1", "n2", "n3", "geth"} {
				t.Logf("log of %s:\n%s", name, s.Nodes.LogTail(name))
			}
		}
		require.NoError(t, s.close(t.Context()))
	})
	d := newDepositors(s)
	for _, c := range []crash{
		{point: deposits.PointLogged, fault: crashKill, heal: afterAllocation, keysBefore: []int64{1, 2}, keysDuring: []int64{1}},
		{
			point: deposits.PointSent, fault: crashPause, resume: afterElection, heal: afterAllocation, keysBefore: []int64{1, 2},
			keysDuring: []int64{1},
		},
		{
			point: deposits.PointSigned, fault: crashIsolate, resume: immediately, heal: afterElection, keysBefore: []int64{1, 2},
			keysDuring: []int64{1},
		},
	} {
		require.Empty(t, s.crash(t.Context(), c, d), "%s", c)
		require.NoError(t, s.referee.unjudged(nil))
	}
	require.Empty(t, s.verify(t.Context()))
	require.NoError(t, s.referee.unjudged(nil))
}
