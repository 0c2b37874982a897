package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestQueuedCommandsAreNotApplied(t *testing.T) {
	t.Parallel()
	log := raft.NewInmemStore()
	for i, kind := range []raft.LogType{
		raft.LogCommand, raft.LogNoop, raft.LogBarrier, raft.LogCommand, raft.LogConfiguration,
	} {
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
