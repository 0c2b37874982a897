package node

import (
	"bytes"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestSnapshotIsDueWhenAReplayWouldCostAsMuch(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := newReplayCost()
		budget := minReplayBudget
		var begun, covered time.Duration
		draw := func(t *rapid.T) time.Duration {
			return time.Duration(rapid.IntRange(0, 2000).Draw(t, "ms")) * time.Millisecond
		}
		t.Repeat(map[string]func(*rapid.T){
			"entry":           func(t *rapid.T) { c.noteEntry(draw(t)) },
			"snapshot begins": func(*rapid.T) { begun = c.soFar() },
			"snapshot ends": func(t *rapid.T) {
				took := draw(t)
				c.noteSnapshot(begun, took)
				covered = begun
				budget = max(took, minReplayBudget)
			},
			"": func(t *rapid.T) {
				if len(c.due) == 0 {
					require.Less(t, c.soFar()-covered, budget)
				} else {
					require.Greater(t, c.soFar()-covered, budget*3/4)
				}
			},
		})
	})
}

func TestCostlyEntriesCauseASnapshot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.leader()
	for _, id := range []string{"first", "second"} {
		before := m.replica.cost.soFar()
		c.done(id)
		require.Greater(t, m.replica.cost.soFar(), before)
		applied := m.View().Meta().GetAppliedIndex()
		m.replica.cost.noteEntry(time.Minute)
		eventually(t, "a snapshot covers the entry", func() bool {
			list, err := m.folder.Snapshots.List()
			return err == nil && len(list) > 0 && list[0].Index >= applied
		})
	}
}

// With writes of any size, all data is written, every part is synced, and pauses are not longer
// than the writes.
func TestSnapshotWritesArePaced(t *testing.T) {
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

// syncSnapshot must find the file of a snapshot in progress.
func TestSnapshotIsSyncedWhileItIsWritten(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.done("a")
		m := c.members[0]
		sink, err := m.folder.Snapshots.Create(1, 1, 1, m.raft.GetConfiguration().Configuration(),
			1, &raft.InmemTransport{})
		require.NoError(t, err)
		require.FileExists(t, snapshotFile(c.members[0].cfg.DataDir, sink.ID()))
		require.NoError(t, sink.Cancel())
		require.NoError(t, c.members[0].Snapshot())
		<-time.After(time.Millisecond) // Raft names a snapshot after the current millisecond.
		require.NoError(t, c.members[0].Snapshot(), "nothing is new")
	})
}
