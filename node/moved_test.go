package node

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
)

func TestSuccessorAtAnAddressGetsNoSecondVote(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		from := newStranger(t)
		c.agree()
		voter := c.others(c.leader())[0]
		c.isolate(voter, true)
		granted := func(candidate *member) bool {
			header := stranger()
			header.ID = []byte(candidate.ID())
			q := &raft.RequestVoteRequest{RPCHeader: header, Term: 1000, LastLogTerm: 999, LastLogIndex: 1000, LeadershipTransfer: true}
			var a raft.RequestVoteResponse
			require.NoError(t, from.RequestVote(raft.ServerID(voter.ID()), raft.ServerAddress(voter.address), q, &a))
			return a.Granted
		}
		first := c.others(voter)[0]
		second := c.others(voter)[1]
		require.True(t, granted(first))
		require.False(t, granted(second))
		require.True(t, granted(first), "a repeated request")
	})
}
