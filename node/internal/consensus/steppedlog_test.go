package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestLogTruncationWaitsOnlyIfSmallAndOld(t *testing.T) {
	t.Parallel()
	log := steppedLog{LogStore: raft.NewInmemStore(), trailing: 40}
	for index := range uint64(100) {
		require.NoError(t, log.StoreLog(&raft.Log{Index: index + 1}))
	}
	deletes := func(from, to uint64) bool {
		require.NoError(t, log.DeleteRange(from, to))
		return log.GetLog(from, new(raft.Log)) != nil
	}
	require.False(t, deletes(1, 10))
	require.True(t, deletes(1, 11))
	require.True(t, deletes(100, 100))
}
