package node

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// stableLeader returns a cluster whose first member leads until the test elects another one.
func stableLeader(t *testing.T) (*testCluster, *member) {
	t.Helper()
	c := newCluster(t, 3, slow)
	c.electNow(newStranger(t), c.members[0])
	c.done("before")
	return c, c.members[0]
}

func (m *member) barriersSince(t *testing.T, index uint64) (n int) {
	t.Helper()
	for index++; index <= m.raft.LastIndex(); index++ {
		var entry raft.Log
		require.NoError(t, m.folder.Log.GetLog(index, &entry))
		if entry.Type == raft.LogBarrier {
			n++
		}
	}
	return n
}

func TestReadsWriteNothing(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		for _, m := range c.others(leader) {
			eventually(t, "it has the term", func() bool { return m.raft.CurrentTerm() == leader.raft.CurrentTerm() })
		}
		require.NoError(t, leader.Barrier(t.Context())) // the commit index is then no command's
		before := leader.raft.LastIndex()
		require.NoError(t, leader.ReadBarrier(t.Context()))
		c.wires.Set(leader.address, c.members[1].address, true)
		require.NoError(t, leader.ReadBarrier(t.Context()))
		require.Zero(t, leader.barriersSince(t, before))
	})
}

func TestReadsUseTheLogWithOlderMembers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, leader := stableLeader(t)
		for _, m := range c.others(leader) {
			require.NoError(t, m.link.CloseTerms())
		}
		before := leader.raft.LastIndex()
		require.NoError(t, leader.ReadBarrier(t.Context()))
		require.Equal(t, 1, leader.barriersSince(t, before))
	})
}
