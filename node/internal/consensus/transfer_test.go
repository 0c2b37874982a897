package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestLateTransferOfAFormerLeaderBeginsNoElection(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, former := stableLeader(t)
		leader := c.members[1]
		follower := c.members[2]
		c.electNow(leader)
		c.done("with the successor")
		c.agree()
		term := leader.CurrentTerm()
		transfer := func(from, to *member) error {
			q := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
				ProtocolVersion: raft.ProtocolVersionMax,
				ID:              []byte(from.cfg.ID),
			}}
			return from.trans.TimeoutNow(raft.ServerID(to.cfg.ID), raft.ServerAddress(to.address),
				q, &raft.TimeoutNowResponse{})
		}

		require.EqualError(t, transfer(former, leader), errLateTransfer.Error())
		require.EqualError(t, transfer(former, follower), errLateTransfer.Error())
		c.done("after the late requests")
		c.agree()
		require.Equal(t, term, c.leader().CurrentTerm())

		require.NoError(t, transfer(leader, follower))
		require.Same(t, follower, c.leader(leader))
	})
}
