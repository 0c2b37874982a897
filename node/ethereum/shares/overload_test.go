package shares

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// seemLarge makes the present share tables be reused for as long as those of a pool with 100,000
// keys.
func (w *world) seemLarge() *tables {
	w.shares.currentTables()
	t := w.shares.tables.Load()
	t.pause = scanPause(100_000)
	t.reusedUntil = w.now.Add(t.pause)
	return t
}

func TestSimultaneousJoinsCauseOneRebalancing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	before := w.seemLarge()
	for range 4 {
		w.now = w.now.Add(settleTime / 2)
		c := w.join()
		w.report(c)
		require.Empty(t, c.share.ShareVersion, "an empty share would count as the pod's keys")
		require.False(t, c.share.Ready)
	}
	require.Same(t, before, w.shares.tables.Load())
	w.runSeconds(1)
	for _, c := range w.pods {
		require.NotEmpty(t, c.from)
	}
	w.run(6)
	w.requireSteady(2)
}

func TestEndlessJoinsDoNotPreventRebalancing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	before := w.seemLarge()
	for range 2*before.pause/settleTime + 2 {
		w.now = w.now.Add(settleTime / 2)
		w.report(w.join())
	}
	require.NotSame(t, before, w.shares.tables.Load())
}

func TestLeavingPodIsNotCoveredByOutdatedShares(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.seemLarge()
	w.pods[0].state = Leaving
	w.report(w.pods[0])
	require.False(t, w.pods[0].share.Covered)
	w.run(6)
	require.Zero(t, w.missed)
	w.requireSteady(1)
}

func TestBusyLeaderLeavesPodsTheirKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	idle := w.shares.cfg.AwaitTurn
	turns := 0
	w.shares.cfg.AwaitTurn = func(context.Context, *fsmpb.Pod) (func(), error) {
		turns++
		return nil, context.DeadlineExceeded
	}
	w.run(1)
	require.Zero(t, turns, "a report without news needs no turn")

	w.pods[0].state = Leaving
	w.runSeconds(60)
	require.False(t, w.pods[0].share.Covered)
	require.True(t, w.pods[1].share.Ready)
	w.shares.cfg.AwaitTurn = idle
	w.run(6)
	require.Zero(t, w.missed)
	w.requireSteady(1)
}
