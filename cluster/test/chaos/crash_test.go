//go:build integration

package main

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/test/programs"
)

// worstCrashes has the worst case of each kind: a leader is killed after it logged a transaction
// but before it sent it; a leader is paused; an isolated leader continues with a transaction that
// is not logged. make crash runs all cases.
var worstCrashes = []crash{
	{
		point:      deposits.PointLogged,
		fault:      crashKill,
		heal:       afterAllocation,
		keysBefore: []int64{1, 2},
		keysDuring: []int64{1},
	},
	{
		point:      deposits.PointSent,
		fault:      crashPause,
		resume:     afterElection,
		heal:       afterAllocation,
		keysBefore: []int64{1, 2},
		keysDuring: []int64{1},
	},
	{
		point:      deposits.PointSigned,
		fault:      crashIsolate,
		resume:     immediately,
		heal:       afterElection,
		keysBefore: []int64{1, 2},
		keysDuring: []int64{1},
	},
}

func TestLeaderCrashCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	err := playWorstCrashes(t)
	for attempt := 1; attempt < attempts && errors.Is(err, errDoubts); attempt++ {
		t.Logf("attempt %d of %d could not judge: %v", attempt, attempts, err)
		err = playWorstCrashes(t)
	}
	require.NoError(t, err)
}

// playWorstCrashes fails the test on a violation. It returns an error if it could not judge.
func playWorstCrashes(t *testing.T) (unjudged error) {
	t.Helper()
	p := program{
		keysteward: programs.Path(t, "keysteward-failpoints"),
		geth:       programs.Path(t, "geth"),
		nodes:      3,
		crash:      true,
	}
	s, err := startCluster(t.Context(), p, t.TempDir())
	if err != nil {
		return s.referee.unjudged(err)
	}
	defer func() {
		if t.Failed() {
			for _, name := range []string{"n1", "n2", "n3"} {
				t.Logf("log of %s:\n%s", name, s.Nodes.LogTail(name))
			}
		}
		require.NoError(t, s.close(t.Context()))
	}()
	d := newDepositors(s)
	for _, c := range worstCrashes {
		require.Empty(t, s.crash(t.Context(), c, d), "%s", c)
		if s.referee.hasDoubts() {
			return s.referee.unjudged(nil)
		}
	}
	require.Empty(t, s.verify(t.Context()))
	return s.referee.unjudged(nil)
}
