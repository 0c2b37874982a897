package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// Two members stand in the same term, and the winner ends just after its election. The loser gets
// the third member's pre-vote just before that member receives the winner's entry. So only the
// third member can be elected, and it needs the loser's support.
func TestLosingCandidateSupportsAnother(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, third := stableLeader(t)
		loser := c.members[1]
		winner := c.members[2]
		c.isolate(loser, true)
		loser.trans.inject(t.Context(), &raft.TimeoutNowRequest{RPCHeader: stranger()})
		c.electNow(winner)
		c.done("the winner's entry")
		term := winner.CurrentTerm()
		require.Equal(t, term, loser.CurrentTerm())

		w := loser.detector
		w.mu.Lock()
		w.watchLeader(term, raft.Server{ID: raft.ServerID(winner.cfg.ID), Address: raft.ServerAddress(winner.address)})
		l := w.leader
		l.abandonedAt = time.Now()
		w.mu.Unlock()
		cause := w.recordBallot(l, raft.Server{ID: raft.ServerID(third.cfg.ID)},
			ballot{verdict: abandoned, granted: true, at: time.Now()})
		require.Equal(t, abandoned, cause)
		w.startElection(t.Context(), l, cause)
		require.Equal(t, raft.Candidate, loser.State())
		require.Equal(t, term, loser.CurrentTerm(), "the library has let it stand again")

		winner.down()
		c.isolate(loser, false)
		timeout := third.cfg.HeartbeatTimeout
		require.Eventually(t, func() bool { return third.State() == raft.Leader }, 100*timeout,
			timeout/10, "no leader was elected")
	})
}
