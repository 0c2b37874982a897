package facts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestSignerCountsSurviveARollingRestart(t *testing.T) {
	t.Parallel()
	members := make(map[string]*Reports)
	start := func(id string, signed int64) {
		hours := []wire.DutyHour{{Start: time.Now().Truncate(time.Hour), Signed: signed}}
		members[id] = NewReports(func() Report { return Report{ID: id, Signer: true, Duties: hours} }, nil)
		members[id].started = time.Unix(signed, 0)
	}
	exchange := func() (signed int64) {
		all := make(map[string]MemberReport)
		for id, m := range members {
			all[id] = MemberReport{Report: m.ownReport()}
		}
		for _, m := range members {
			m.last.Store(&all)
		}
		for _, run := range MergeRuns(all, time.Now()) {
			signed += run.Hours[0].Signed
		}
		return signed
	}
	start("a", 1)
	start("b", 10)
	require.EqualValues(t, 11, exchange())
	start("a", 100)
	require.EqualValues(t, 111, exchange())
	start("b", 1000)
	require.EqualValues(t, 1111, exchange())
	require.EqualValues(t, 1111, exchange())
	require.Empty(t, MergeRuns(members["a"].All(), time.Now().Add(25*time.Hour)))
}
