package node

import (
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestQueuedCommandsAreNotApplied(t *testing.T) {
	t.Parallel()
	log := raft.NewInmemStore()
	for i, kind := range []raft.LogType{raft.LogCommand, raft.LogNoop, raft.LogBarrier, raft.LogCommand, raft.LogConfiguration} {
		require.NoError(t, log.StoreLog(&raft.Log{Index: uint64(i) + 10, Type: kind}))
	}
	for name, c := range map[string]struct{ applied, queued, want uint64 }{
		"nothing is queued":           {10, 10, 10},
		"a command is queued":         {9, 14, 9},
		"a command behind others":     {10, 14, 12},
		"only others are queued":      {10, 12, 12},
		"a configuration is the last": {13, 14, 14},
		"a snapshot covers the rest":  {3, 9, 9},
		"the library counts late":     {13, 12, 13},
	} {
		require.Equal(t, c.want, beforeNextCommand(log, c.applied, c.queued), name)
	}
}

// A rolling restart continues when a node is ready, and may make it the leader.
func TestRestartedNodeIsCaughtUpOnlyWithItsState(t *testing.T) {
	t.Parallel()
	// This test runs in real time, because its last loop never waits. Elections do not disturb it.
	c := newCluster(t, 3)
	const writes = 500
	for i := range writes {
		c.done(strconv.Itoa(i))
	}
	m := c.others(c.leader())[0]
	m.down()
	c.done("last")
	m.up()
	for began := time.Now(); !m.CaughtUp().OK; runtime.Gosched() { // polling would miss the moment
		require.Less(t, time.Since(began), patience)
	}
	require.NotNil(t, m.View().Member(strconv.Itoa(writes-1)))
}
