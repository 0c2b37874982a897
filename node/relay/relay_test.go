package relay

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var now = time.Unix(1_800_000_000, 0)

func TestMembersAgreeInAnyOrderOfReports(t *testing.T) {
	t.Parallel()
	// The last age stands for a member whose clock is two hours ahead.
	ages := []time.Duration{2 * time.Hour, 50 * time.Minute, time.Minute, 10 * time.Minute, -2 * time.Hour}
	for seed := range uint64(50) {
		var table Table[string, time.Duration]
		for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(ages)) {
			table.Add("a", Of(ages[i], now.Add(-ages[i]), time.Hour), now)
		}
		require.Equal(t, []time.Duration{time.Minute}, table.Values(now))
		require.Equal(t, time.Minute, table.Get("a", now.Add(58*time.Minute)).Value)
		require.Zero(t, table.Get("a", now.Add(59*time.Minute)))
		require.Empty(t, table.Values(now.Add(59*time.Minute)))
	}
}

func TestFactFromBeforeTheClockWasSetBackDoesNotWin(t *testing.T) {
	t.Parallel()
	var table Table[string, string]
	ahead := now.Add(24 * time.Hour)
	table.Add("a", Of("wrong", ahead, time.Hour), ahead)
	table.Add("a", Of("right", now, time.Hour), now)
	require.Equal(t, "right", table.Get("a", now).Value)
}

func TestFullTableStillUpdatesItsSubjects(t *testing.T) {
	t.Parallel()
	table := Table[int, int]{Limit: 2}
	for i := range 6 {
		table.Add(i%3, Of(i, now, Forever), now)
	}
	require.ElementsMatch(t, []int{3, 4}, table.Values(now))
	table.Forget(func(subject int, _ Fact[int]) bool { return subject == 0 })
	table.Add(2, Of(5, now, Forever), now)
	require.ElementsMatch(t, []int{4, 5}, table.Values(now))
}
