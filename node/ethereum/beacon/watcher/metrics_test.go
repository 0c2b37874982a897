package watcher

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func followerMetrics(t *testing.T, view func() *fsm.View, newest *Summary) *dutyMetrics {
	t.Helper()
	m, err := newDutyMetrics(prometheus.NewPedanticRegistry())
	require.NoError(t, err)
	(&Watcher{metrics: m}).ExportFrom(view, func() *Summary { return newest })
	return m
}

func TestFollowerHasTheSeriesOfDutiesBeforeItLeads(t *testing.T) {
	t.Parallel()
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "main", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"ns"}, External: true, AmountGwei: 32e9, WithdrawalAddress: bytes.Repeat([]byte{1}, 20),
	}}))
	m := followerMetrics(t, state.View, nil)
	const perHolder = 6
	series := func() int { return testutil.CollectAndCount(m, "keysteward_chain_duties_total") / perHolder }
	require.Equal(t, 1, series())

	var pods []duty.Group
	for i := range maxMetricPods + 2 {
		pods = append(
			pods,
			duty.Group{
				Holder: duty.Holder{Pool: "main", Namespace: "ns", Pod: strconv.Itoa(i)},
				Counts: duty.Counts{Attested: 1},
			},
		)
	}
	m.count(pods, time.Now())
	require.Equal(t, 1+maxMetricPods+1, series())
	require.InDelta(t, 2, testutil.ToFloat64(m.duties.WithLabelValues("main", "", others, "attestation", "done")), 0)
	m.refresh(time.Now().Add(2 * seriesRetention))
	require.Equal(t, 1, series(), "the pods are gone")
	require.Zero(t, m.pods)
}

func TestFollowerExportsTheDutiesOfTheDay(t *testing.T) {
	t.Parallel()
	hour := func(ago time.Duration) Hour {
		return Hour{
			Start:  time.Now().Add(-ago).Truncate(time.Hour),
			Counts: duty.Counts{Attested: 10, MissedAttestations: 612, Proposed: 1},
			Pools:  map[string]PoolHour{"main": {Done: 8, Missed: 612}},
		}
	}
	m := followerMetrics(t, fsmtest.New("c").View, &Summary{Hours: []Hour{hour(day), hour(time.Hour), hour(0)}})
	require.NoError(t, testutil.CollectAndCompare(m, strings.NewReader(`
# HELP keysteward_chain_duties_day Attestations and proposals of the last 24 hours, by their result on the beacon chain.
# TYPE keysteward_chain_duties_day gauge
keysteward_chain_duties_day{pool="(other)",result="done"} 6
keysteward_chain_duties_day{pool="(other)",result="missed"} 0
keysteward_chain_duties_day{pool="main",result="done"} 16
keysteward_chain_duties_day{pool="main",result="missed"} 1224
`), "keysteward_chain_duties_day"))
}
