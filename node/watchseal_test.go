package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
)

// A leader that becomes sealed transfers leadership to an unsealed member, and does not lead again until
// it is unsealed.
func TestSealedLeaderTransfersLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.leader()
		old.sealer.seal("its key is gone")
		c.leader(old)
		require.True(t, old.journal.Has("its key is gone"))
		c.done("x")
		eventually(t, "the sealed one is patient", func() bool {
			return old.raft.ReloadableConfig().ElectionTimeout == sealedTimeoutFactor*old.cfg.ElectionTimeout
		})
		old.sealer.unseal()
		eventually(t, "and as quick as the others again", func() bool {
			return old.raft.ReloadableConfig().ElectionTimeout == old.cfg.ElectionTimeout
		})
	})
}

// If no member can replace it, a sealed leader keeps replicating.
func TestLeaderStaysIfAllNodesAreSealed(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.leader()
		m.sealer.seal("its key is gone")
		eventually(t, "it tries to hand over", func() bool { return m.journal.Has("leadership transfer failed") })
		require.Same(t, m, c.leader())
		c.done("x")
	})
}
