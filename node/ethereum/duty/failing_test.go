package duty

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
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
		keys[i] = &fsmpb.Key{Pubkey: pubkey(i), ValidatorIndex: uint64(i)}
	}
	tally := &Tally{}
	pod := &podTally{}
	for tally.Epoch = 2; tally.Epoch < epochs; tally.Epoch++ {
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

func TestFrequentMissesCountOnlyForTheCurrentPod(t *testing.T) {
	t.Parallel()
	tally := &Tally{}
	missOften := func(why string) (d KeyDuties) {
		for range frequentMisses {
			tally.Epoch++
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
