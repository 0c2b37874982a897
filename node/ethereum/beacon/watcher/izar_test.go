package watcher

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
)

const (
	izarEpoch = 16
	// izarTurn is the number of epochs between two duties of a validator after the fork.
	izarTurn = 8
)

// scheduleIzar leaves the first keys in the attesting set of one epoch in izarTurn, each in another.
func (w *watched) scheduleIzar(keys uint64) {
	w.node.ScheduleIzar(izarEpoch, beacontest.Lighthouse)
	w.node.UpgradeToIzar(nil)
	w.isInSet = func(epoch, index uint64) bool {
		return epoch < izarEpoch || index >= keys || epoch%izarTurn == index%izarTurn
	}
	require.True(w.t, w.watcher.readOutlook(w.t.Context(), w.View(), w.now()))
}

func TestIzarIsRecordedWithItsFirstBlock(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.scheduleIzar(1)
	w.until(izarEpoch - 1)
	require.False(t, w.View().IsAfterIzar())
	w.until(izarEpoch)
	require.EqualValues(t, izarEpoch, w.View().Izar().GetEpoch())

	delete(w.node.Spec, "IZAR_FORK_EPOCH")
	w.node.Izar = nil
	w.watcher.readOutlook(t.Context(), w.View(), w.now())
	w.nextSlot()
	require.False(t, w.View().IsAfterIzar(), "no beacon node has it any more")
}

func TestValidatorOutsideTheAttestingSetMissesNothing(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 4, 0)
	w.scheduleIzar(4)
	w.until(izarEpoch - 1)
	before, _ := w.total()
	for epoch := uint64(izarEpoch - 2); epoch < izarEpoch+3*izarTurn; epoch++ {
		pod := w.failingIn(epoch)
		require.True(t, pod.HasWorkingKeys(), "epoch %d", epoch)
		require.Zero(t, pod.Failing+pod.MissedAttestations, "epoch %d", epoch)
		require.False(t, w.watcher.Summary().Pools[0].Stopped)
	}
	after, _ := w.total()
	require.Equal(t, before.MissedAttestations, after.MissedAttestations)
	require.Empty(t, w.watcher.Summary().Problem)
}

func TestPodThatStopsAtIzarIsReportedBetweenItsDuties(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 4, 4)
	w.scheduleIzar(4)
	for epoch := uint64(izarEpoch + 4); epoch < izarEpoch+2*izarTurn; epoch++ {
		pod := w.failingIn(epoch)
		require.EqualValues(t, 4, pod.Failing, "epoch %d", epoch)
		require.True(t, w.watcher.Summary().Pools[0].Stopped, "epoch %d", epoch)
	}
	w.onChain = always
	require.False(t, slices.ContainsFunc([]uint64{4 * izarTurn, 5*izarTurn - 1}, func(later uint64) bool {
		return w.failingIn(izarEpoch+later).Failing > 0
	}))
}

func TestAfterIzarOnlyActivityOutweighsAConfirmation(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 2)
	w.scheduleIzar(2)
	w.until(izarEpoch + izarTurn - 1)
	// Key 1 still runs, and its turn comes. Few others vote, which would make silence doubtful.
	w.attests = func(_, index uint64) bool { return index%2 == 1 }
	w.confirm(true)
	w.until(izarEpoch + 2*izarTurn)
	require.Equal(t, []uint64{0}, w.free())
	require.True(t, w.isContradicted(1))
}
