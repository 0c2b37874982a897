package watcher

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
)

func TestQuarantineEndsAfterTwoWholeEpochsWithoutActivity(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*watched){
		"blocks alone":   func(*watched) {},
		"no key is live": func(w *watched) { w.node.IsLive = func(uint64) bool { return false } },
		"late inclusion": func(w *watched) { w.delay = watchedSlots - 1 },
		"empty slots":    func(w *watched) { w.noBlock = map[uint64]bool{45: true, 49: true, 50: true, 51: true} },
		"no blinded blocks": func(w *watched) {
			w.node.Intercept = beacontest.Refuse("/blinded_blocks/", http.StatusNotFound)
		},
		"no head committees": func(w *watched) {
			w.node.Intercept = beacontest.Refuse("/head/committees", http.StatusBadRequest)
		},
		"inactivity leak": func(w *watched) { // Of 22 validators, 14 or 15 vote.
			others := w.attests
			w.attests = func(epoch, i uint64) bool { return others(epoch, i) && (i < 3 || i > 8) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 3)
			change(w)
			// Key 0 stops in the epoch of the confirmation, 1 goes on, and 2 returns for one epoch.
			w.onChain = func(epoch, i uint64) bool { return epoch <= 10 || i == 1 || (i == 2 && epoch == 12) }
			w.confirm(true)
			w.until(13)
			require.Empty(t, w.free())
			w.until(14)
			require.Equal(t, []uint64{0}, w.free())
			w.until(20)
			require.Equal(t, []uint64{0}, w.free())
			require.EqualValues(t, 11, w.View().Key(keyAt(1)).GetProof().GetActiveEpoch())
			require.EqualValues(t, 12, w.View().Key(keyAt(2)).GetProof().GetActiveEpoch())
			require.Empty(t, w.watcher.Summary().Problem)
		})
	}
}

func TestAnySignOfActivityKeepsAKeyInQuarantine(t *testing.T) {
	t.Parallel()
	for name, activity := range map[string]func(*watched){
		"a block":                 func(w *watched) { w.proposers = map[uint64]uint64{50: 0} },
		"a vote on another chain": func(w *watched) { w.node.IsLive = func(uint64) bool { return true } },
		"a dropped vote": func(w *watched) {
			w.onChain = func(epoch, _ uint64) bool { return epoch == 12 }
			w.until(12)
			w.watcher.checkedEpoch = 13 // The first check of epoch 12 comes after the reorg.
			w.until(13)
			w.onChain = never
			w.reorg(12*watchedSlots + 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 1)
			w.confirm(true)
			activity(w)
			w.until(20)
			require.Empty(t, w.free())
			require.True(t, w.isContradicted(0))
		})
	}
}

func TestBeaconNodeWithoutEvidenceClearsAndPausesNothing(t *testing.T) {
	t.Parallel()
	replace := func(part, old, replacement string) func(*watched) {
		return func(w *watched) {
			w.node.Spoil = func(path, body string) string {
				if strings.Contains(path, part) {
					return strings.ReplaceAll(body, old, replacement)
				}
				return body
			}
		}
	}
	for name, tc := range map[string]struct {
		fault   func(*watched)
		problem string
	}{
		"down":            {func(w *watched) { w.node.Intercept = down }, ""},
		"behind":          {func(w *watched) { w.node.Lag = watchedSlots + 1 }, "its head is at slot 75"},
		"syncing":         {func(w *watched) { w.node.Syncing = true }, ""},
		"optimistic head": {replace("headers", `optimistic":false`, `optimistic":true`), "optimistic"},
		"no attestations": {replace("blocks", `"attestations"`, `"votes"`), "no list of attestations"},
		"wrong committees": {
			replace("/committees", `"validators":[`, `"validators":[],"others":[`), "lists no committee",
		},
		"longer bits": {
			replace("blocks", `"aggregation_bits":"0x`, `"aggregation_bits":"0x00`), "do not match the committees",
		},
		"liveness fails": {
			func(w *watched) { w.node.Intercept = beacontest.Refuse("/liveness/", http.StatusInternalServerError) },
			"liveness",
		},
		"minority chain": {
			func(w *watched) { w.attests = func(_, i uint64) bool { return i >= 10 } }, "only 8 of 18 validators",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 1)
			healthy := w.attests
			w.confirm(true)
			tc.fault(w)
			w.until(20)
			require.Empty(t, w.free())
			require.False(t, w.isContradicted(0))
			require.Contains(t, w.watcher.Summary().Problem, tc.problem)
			require.Equal(t, tc.problem == "", w.watcher.Summary().Problem == "")

			w.node.Faults = beacontest.Faults{}
			w.attests = healthy
			w.until(24)
			require.Len(t, w.free(), 1)
			require.Empty(t, w.watcher.Summary().Problem)
			require.Empty(t, w.paused())
		})
	}
}

func TestGapInTheBlocksIsNoEvidence(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.confirm(true)
	w.onChain = func(epoch, _ uint64) bool { return epoch == 12 }
	w.until(12)
	w.node.Intercept = down
	w.until(13)
	w.nextSlot()
	w.node.Intercept = nil
	w.node.FirstSlot = w.slot // The beacon node has started from a checkpoint after the vote.
	w.until(16)
	require.Empty(t, w.free())
	w.until(17)
	require.Len(t, w.free(), 1, "epochs 14 and 15 are whole")
}

func TestUnreadStatusDoesNotCountAsInactive(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 0)
	w.node.Stake(keyAt(1), "active_ongoing").Index = 1
	keys := []*fsmpb.Key{{Pubkey: keyAt(1)}, {Pubkey: keyAt(2)}}
	indexes, err := indexesOf(t.Context(), w.watcher.nodes.Current(), nil, keys)
	require.NoError(t, err)
	require.Equal(t, map[*fsmpb.Key]uint64{keys[0]: 1}, indexes)
}

func TestKeyIsPausedOnlyForWhatTheChainHas(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 6)
	w.confirm(false)
	w.allocate("remote", 3) // Key 0 signs here, 1 elsewhere, and 2 nowhere.
	w.allocate("files", 1)  // This is key 3. Keys 4 and 5 are free.
	w.signs = func(i uint64) bool { return i == 0 }
	w.node.IsLive = func(uint64) bool { return true }
	w.onChain = func(epoch, i uint64) bool { return epoch <= 10 || i == 0 || i == 3 || (i == 1 && epoch >= 14) }
	w.proposers = map[uint64]uint64{15 * watchedSlots: 4}
	w.until(15)
	require.Empty(t, w.paused())
	w.until(16)
	require.Equal(t, []uint64{1}, w.paused())
	w.until(17)
	require.Equal(t, []uint64{1, 4}, w.paused())

	w.resume(fsm.KeyTarget(keyAt(1)))
	w.until(19)
	require.Equal(t, []uint64{4}, w.paused(), "epochs up to the confirmation do not count")
	w.until(20)
	require.Equal(t, []uint64{1, 4}, w.paused())
}

func TestDeepReorgPausesNoKeyForTheVotesOfOthers(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 8)
	w.confirm(false)
	w.until(14)
	w.nextSlot()
	// This changes the committees of epochs 13 and 14, which the watcher has read.
	w.reorg(11*watchedSlots + 2)
	w.until(18)
	require.Empty(t, w.paused())
	total, epochs := w.total()
	require.Equal(t, 7, epochs)
	require.Zero(t, total.Attested)
}

func TestQuarantineEndsWhenItsEstimateSays(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 2)
	estimate := func(i uint64) time.Time {
		return QuarantineEnd(w.View(), w.View().Key(keyAt(i)), w.watcher.clock, w.now())
	}
	w.onChain = func(_, i uint64) bool { return i == 1 }
	require.Zero(t, estimate(0), "nobody has confirmed it")
	w.confirm(true)
	end := estimate(0)
	overdue := QuarantineEnd(w.View(), w.View().Key(keyAt(0)), w.watcher.clock, end)
	require.Zero(t, overdue, "a time that has passed is no estimate")

	w.until(w.watcher.clock.EpochAt(end) - 1)
	require.Empty(t, w.free())
	require.Equal(t, end, estimate(0))
	require.Zero(t, estimate(1), "it has signed, so waiting does not free it")
	w.until(w.watcher.clock.EpochAt(end))
	require.Equal(t, []uint64{0}, w.free())
}
