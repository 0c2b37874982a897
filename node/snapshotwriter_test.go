package node

import (
	"bytes"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// TestPacedWriter: with writes of any size, all data is written, every part is synced, and pauses are
// not longer than the writes.
func TestPacedWriter(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var out bytes.Buffer
		syncs := 0
		p := newPacedWriter(&out, func() {
			syncs++
			time.Sleep(5 * time.Millisecond) //nolint:forbidigo // of the test's own clock
		})
		begin := time.Now()
		for range 64 {
			n, err := p.Write(make([]byte, pieceBytes/16))
			require.NoError(t, err)
			require.Equal(t, pieceBytes/16, n)
		}
		require.Equal(t, 4*pieceBytes, out.Len())
		require.Equal(t, 4, syncs)
		require.Equal(t, 4*2*5*time.Millisecond, time.Since(begin))
	})
}

// TestSnapshotIsSyncedMeanwhile: syncSnapshot finds the file of a snapshot in progress.
func TestSnapshotIsSyncedMeanwhile(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("a")
		m := c.members[0]
		sink, err := m.folder.Snapshots.Create(1, 1, 1, m.raft.GetConfiguration().Configuration(), 1, &raft.InmemTransport{})
		require.NoError(t, err)
		require.FileExists(t, snapshotFile(c.members[0].cfg.DataDir, sink.ID()))
		require.NoError(t, sink.Cancel())
		require.NoError(t, c.members[0].Snapshot())
		<-time.After(time.Millisecond) // Raft names a snapshot after the current millisecond.
		require.NoError(t, c.members[0].Snapshot(), "nothing is new")
	})
}
