package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestCountsOfTheSignerSurviveARollingRestart(t *testing.T) {
	t.Parallel()
	members := make(map[string]*Reports)
	start := func(id string, signed int64) {
		hours := []wire.DutyHour{{Start: time.Now().Truncate(time.Hour), Signed: signed}}
		members[id] = NewReports(func() Report { return Report{ID: id, Signer: true, Duties: hours} }, nil)
		members[id].started = time.Unix(signed, 0)
	}
	exchange := func() int64 {
		all := make(map[string]receivedReport)
		for id, m := range members {
			all[id] = receivedReport{Report: m.ownReport()}
		}
		for _, m := range members {
			m.last.Store(&all)
		}
		return (&fullOverview{at: time.Now(), reports: all}).dutyCounts().Signed
	}
	start("a", 1)
	start("b", 10)
	require.EqualValues(t, 11, exchange())
	start("a", 100)
	require.EqualValues(t, 111, exchange())
	start("b", 1000)
	require.EqualValues(t, 1111, exchange())
	require.EqualValues(t, 1111, exchange())
	require.Empty(t, mergeRuns(members["a"].all(), time.Now().Add(25*time.Hour)))
}
