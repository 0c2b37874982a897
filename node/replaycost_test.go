package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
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
