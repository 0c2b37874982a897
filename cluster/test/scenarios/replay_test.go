//go:build integration

package scenarios

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/raftlog"
)

// replay applies a data folder's log to a new state machine, and calls visit after every command.
func replay(t *testing.T, data string, visit func(*fsm.View)) *fsm.StateMachine {
	t.Helper()
	copied := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(copied, raftlog.Folder), os.DirFS(filepath.Join(data, raftlog.Folder))))
	state := fsm.New()
	next := uint64(1)
	require.NoError(t, raftlog.Read(copied, slog.New(slog.DiscardHandler), func(entry *raft.Log) error {
		require.Equal(t, next, entry.Index, "the log has no gaps")
		next++
		if entry.Type == raft.LogCommand {
			_, err := state.Apply(entry.Index, entry.Term, entry.Data)
			require.NoError(t, err)
			visit(state.View())
		}
		return nil
	}))
	return state
}
