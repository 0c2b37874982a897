package watcher

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestFalseAlarmsAreRarerThanWeekly(t *testing.T) {
	t.Parallel()
	for _, keysPerPod := range []int{1, 2, 8, 400, chanceKeys} {
		t.Run(strconv.Itoa(keysPerPod), func(t *testing.T) {
			t.Parallel()
			const weeks = 20
			twice, failing := countChanceAlarms(keysPerPod, weeks*7*225)
			t.Logf("in a week: %.1f times two misses in a row, %.2f alarms", twice/weeks, failing/weeks)
			require.InDelta(t, 20, twice/weeks/7, 2, "two misses in a row, in a day")
			require.Less(t, failing/weeks, 1.0, "alarms in a week")
		})
	}
}

const chanceKeys = 10_000

// countChanceAlarms loses 0.3 % of all attestations at random. It counts how often a key has missed
// two epochs in a row, and how often a pod has failing keys.
func countChanceAlarms(keysPerPod int, epochs uint64) (twice, failing float64) {
	random := rand.New(rand.NewPCG(1, 2))
	untilNextLoss := func() int { return int(random.ExpFloat64() / -math.Log(1-0.003)) }
	duties := make([]KeyDuties, chanceKeys)
	keys := make([]*fsmpb.Key, chanceKeys)
	for i := range keys {
		keys[i] = &fsmpb.Key{Pubkey: keyAt(uint64(i)), ValidatorIndex: uint64(i)}
	}
	tally := &epochTally{epochRecord: &epochRecord{epochVotes: &epochVotes{}}, earlier: &Summary{}}
	pod := &podTally{}
	for tally.epoch = 2; tally.epoch < epochs; tally.epoch++ {
		for i := untilNextLoss(); i < chanceKeys; {
			pod.Group = Group{Holder: Holder{Pod: "p"}, Why: WhyLate}
			pod.misses = pod.misses[:0]
			for end := i - i%keysPerPod + keysPerPod; i < end; i += 1 + untilNextLoss() {
				d := tally.carryOver(duties[i], 0)
				d.Why = WhyLate
				tally.continueStreak(&d, duties[i], 0)
				duties[i] = d
				pod.misses = append(pod.misses, miss{key: keys[i], epochs: d.blamedInRow, isFrequent: d.missesOften()})
				if d.MissedInRow > 1 {
					twice++
				}
			}
			pod.unexcused = int64(len(pod.misses))
			pod.Attested = int64(keysPerPod) - pod.unexcused
			tally.findFailing(pod)
			failing += float64(min(1, pod.Failing))
		}
	}
	return twice, failing
}

// failingIn runs until an epoch has been judged, and returns the worst pod.
func (w *watched) failingIn(epoch uint64) Group {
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
		w.changeLeader(w.watcher.Summary(), Span{})
	}
}

func TestRestartWithoutASummaryFindsADeadKeyAtOnce(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 8, 1)
	w.failingIn(20)
	w.changeLeader(nil, Span{})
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

func TestFrequentMissesCountOnlyForTheCurrentPod(t *testing.T) {
	t.Parallel()
	tally := &epochTally{epochRecord: &epochRecord{epochVotes: &epochVotes{}}, earlier: &Summary{}}
	missOften := func(why string) (d KeyDuties) {
		for range frequentMisses {
			tally.epoch++
			before := d
			d = tally.carryOver(before, 0)
			d.Why = why
			tally.continueStreak(&d, before, 0)
		}
		return d
	}
	for why, counts := range map[string]bool{WhyLate: true, WhyPaused: false, WhyUnassigned: false} {
		d := missOften(why)
		require.Equal(t, counts, d.missesOften(), why)
	}
	withNewPod := tally.carryOver(missOften(WhyLate), 1)
	require.False(t, withNewPod.missesOften())
}

func TestFaultFromAnOlderLeaderHasNoStart(t *testing.T) {
	t.Parallel()
	w := newDying(t, "files", 8, 1)
	w.failingIn(20)
	ofOlder := w.watcher.Summary()
	ofOlder.Pods[0].Missing = nil
	w.changeLeader(ofOlder, Span{})
	for epoch := uint64(21); epoch < 24; epoch++ {
		pod := w.failingIn(epoch)
		require.EqualValues(t, 1, pod.Failing)
		require.Zero(t, pod.Missing.Since)
	}
}

func TestTruncatedListOfMissesClearsNoKey(t *testing.T) {
	t.Parallel()
	missing := newDying(t, "files", maxMissingKeys+2, maxMissingKeys+1).failingIn(17).Missing
	last, known := missing.Find(maxMissingKeys - 1)
	require.True(t, known && last.IsFailing)
	_, known = missing.Find(maxMissingKeys)
	require.False(t, known)
}
