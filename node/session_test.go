package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestSessionKnowsWhenThereWasNoLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		only := c.leader()
		from, _ := only.session.Load().WithoutLeader()
		require.Zero(t, from, "no leader came before the first")

		working := time.Now()
		c.done("last")
		only.down()
		stopped := time.Now()
		only.up()
		from, to := c.leader().session.Load().WithoutLeader()
		require.WithinRange(t, from, working, stopped)
		require.WithinRange(t, to, stopped, time.Now())
	})
}
