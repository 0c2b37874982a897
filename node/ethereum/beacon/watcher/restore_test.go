package watcher

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// restore restores a backup of the present state.
func (w *watched) restore() { w.backUp()() }

// backUp returns the function that restores the present state.
func (w *watched) backUp() (restore func()) {
	var backup strings.Builder
	_, err := w.View().WriteTo(&backup)
	require.NoError(w.t, err)
	data := []byte(backup.String())
	at := w.View().Meta().GetAppliedIndex()
	sum := sha256.Sum256(data)
	return func() {
		w.Must(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: data}))
		w.Must(fsmpb.NewCommand(&fsmpb.FinishRestore{
			RestoreId: "r", Sha256: sum[:], Index: at, ClusterId: "c", Force: true,
		}))
		w.Begin()
		w.changeLeader(w.watcher.Summary(), duty.Span{})
	}
}

func (w *watched) checkRestored() error {
	quiet, err := w.watcher.CheckRestored(w.View(), w.now())
	require.Equal(w.t, err == nil, quiet)
	return err
}

// newRestored restores a cluster in the second slot of epoch 10. The pod has key 0.
func newRestored(t *testing.T, pod string) *watched {
	t.Helper()
	w := newWatched(t, 1)
	w.confirm(false)
	w.allocate(pod, 1)
	w.nextSlot()
	w.restore()
	return w
}

func TestRestoreIsCheckedTwoSlotsAfterAWholeEpoch(t *testing.T) {
	t.Parallel()
	w := newRestored(t, "remote")
	w.onChain = func(epoch, _ uint64) bool { return epoch == 10 }
	w.until(12)
	require.ErrorIs(t, w.checkRestored(), ErrRunning)
	require.ErrorContains(t, w.checkRestored(), "wait until 1970-01-01T00:00:50Z")
	require.NotErrorIs(t, w.checkRestored(), ErrActive)
	w.nextSlot()
	require.NoError(t, w.checkRestored())

	w.node.Intercept = down
	w.until(14)
	require.ErrorContains(t, w.checkRestored(), "has not read the last epoch", "old evidence does not count")
}

func TestRestoreWithOnlyKeystoresNeedsNoCheck(t *testing.T) {
	t.Parallel()
	w := newRestored(t, "files")
	quiet, err := w.watcher.CheckRestored(w.View(), w.now())
	require.NoError(t, err)
	require.False(t, quiet, "no epoch was seen")
}

func TestBackupFromBeforeTheFirstSignatureIsChecked(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.confirm(false)
	w.restore()
	w.onChain = always
	w.until(13)
	require.ErrorIs(t, w.checkRestored(), ErrActive)
}

func TestActivityOrDoubtDelaysARestore(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*watched)
		want   string
	}{
		"vote":  {func(w *watched) { w.onChain = always }, "0000 signed in epoch 11"},
		"block": {func(w *watched) { w.proposers = map[uint64]uint64{46: 0} }, "0000 signed in epoch 11"},
		"live": {
			func(w *watched) { w.node.IsLive = func(uint64) bool { return true } }, "0000 signed in epoch 11",
		},
		"minority chain": {
			func(w *watched) { w.attests = func(_, i uint64) bool { return i >= 10 } }, "--without-chain-check",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newRestored(t, "remote")
			tc.change(w)
			w.until(12)
			w.nextSlot()
			require.ErrorIs(t, w.checkRestored(), ErrRunning)
			require.ErrorContains(t, w.checkRestored(), tc.want)
		})
	}
}

func TestUnconfirmedImportDoesNotDelayARestore(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 2)
	w.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: keyAt(0),
		Fence:  w.View().Key(keyAt(0)).GetFence(),
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	w.allocate("remote", 1)
	w.restore()
	w.onChain = func(_, i uint64) bool { return i == 1 }
	w.until(13)
	require.NoError(t, w.checkRestored())
}
