package watcher

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// failingIn runs until an epoch has been judged, and returns the worst pod.
func (w *watched) failingIn(epoch uint64) duty.Group {
	w.until(epoch + 2)
	require.Equal(w.t, epoch, w.watcher.Summary().Epoch)
	return w.watcher.Summary().Pods[0]
}

// newDying returns a pod whose first keys miss all epochs from epoch 16 on.
func newDying(t *testing.T, pod string, keys, dead uint64) *watched {
	t.Helper()
	w := newWatched(t, keys)
	w.confirm(false)
	w.allocate(pod, uint32(keys))
	w.onChain = func(epoch, index uint64) bool { return epoch < 16 || index >= dead }
	return w
}

func TestDeadKeysAreReportedInTime(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pod        string
		keys, dead uint64
		asks       bool
		epochs     uint64
	}{
		"a large pod":             {"files", 4, 4, false, 1},
		"a small pod":             {"files", 2, 2, false, 2},
		"a pod of one keystore":   {"files", 1, 1, false, 3},
		"one keystore of many":    {"files", 8, 1, false, 3},
		"many keystores":          {"files", 8, 4, false, 2},
		"a pod that does not ask": {"remote", 1, 1, false, 1},
		"a key that does not ask": {"remote", 8, 1, false, 2},
		"a key that is late":      {"remote", 8, 1, true, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newDying(t, c.pod, c.keys, c.dead)
			if c.pod == "remote" {
				w.signs = func(index uint64) bool { return c.asks || w.onChain(w.slot/w.perEpoch, index) }
			}
			require.Zero(t, w.failingIn(14+c.epochs).Failing)
			pod := w.failingIn(15 + c.epochs)
			require.EqualValues(t, c.dead, pod.Failing)
			require.Equal(t, validator.PublicKey(keyAt(0)).String(), pod.Missing.Named[0])
			require.WithinDuration(t, w.watcher.clock.StartOf(16), pod.Missing.Since, 0)
		})
	}
}

func TestNewLeadersNeitherDelayNorRedateADeadKey(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 8, 1)
	for epoch := uint64(16); epoch < 20; epoch++ {
		pod := w.failingIn(epoch)
		require.Equal(t, epoch >= 18, pod.Failing == 1, "epoch %d", epoch)
		if epoch >= 18 {
			require.WithinDuration(t, w.watcher.clock.StartOf(16), pod.Missing.Since, 0)
		}
		w.changeLeader(w.watcher.Summary(), duty.Span{})
	}
}

func TestRestartWithoutASummaryFindsADeadKeyAtOnce(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 8, 1)
	w.failingIn(20)
	w.changeLeader(nil, duty.Span{})
	w.nextSlot()
	require.EqualValues(t, 1, w.failingIn(20).Failing)
}

func TestKeyThatMissesOftenFailsAtTwoMissesInARow(t *testing.T) {
	t.Parallel()
	// From epoch 16 on, a dot is an attestation, m is a miss, and F is a reported miss.
	for name, epochs := range map[string]string{
		"two of every three": "mm.mF.mF.",
		"four of eight":      "mm....mF",
		"four of nine":       "mm.....mm",
		"never two in a row": "m.m.m.m.m",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newDying(t, "files", 8, 1)
			pattern := strings.Repeat(".", 16) + epochs + "..."
			w.onChain = func(epoch, index uint64) bool { return index > 0 || pattern[epoch] == '.' }
			for epoch := uint64(16); epoch < 16+uint64(len(epochs)); epoch++ {
				require.Equal(t, pattern[epoch] == 'F', w.failingIn(epoch).Failing == 1, "epoch %d", epoch)
			}
		})
	}
}

func TestFaultFromAnOlderLeaderHasNoStart(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 8, 1)
	w.failingIn(20)
	ofOlder := w.watcher.Summary()
	ofOlder.Pods[0].Missing = nil
	w.changeLeader(ofOlder, duty.Span{})
	for epoch := uint64(21); epoch < 24; epoch++ {
		pod := w.failingIn(epoch)
		require.EqualValues(t, 1, pod.Failing)
		require.Zero(t, pod.Missing.Since)
	}
}

func TestTruncatedListOfMissesClearsNoKey(t *testing.T) {
	t.Parallel()
	const maxMissingKeys = 64
	missing := newDying(t, "files", maxMissingKeys+2, maxMissingKeys+1).failingIn(17).Missing
	last, known := missing.Find(maxMissingKeys - 1)
	require.True(t, known && last.IsFailing)
	_, known = missing.Find(maxMissingKeys)
	require.False(t, known)
}
