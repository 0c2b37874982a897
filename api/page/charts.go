package page

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// chartData returns the JSON for charts.js. The first column has the times in Unix seconds, and
// each further column has the values of one series.
func chartData(columns ...[]float64) (string, error) {
	data, err := json.Marshal(columns)
	return string(data), err
}

// missedChart returns the data of a chart of missed duties, or "" if none was missed, because a
// chart without bars looks broken.
func missedChart(times, missed []float64) (string, error) {
	if !slices.ContainsFunc(missed, func(n float64) bool { return n > 0 }) {
		return "", nil
	}
	return chartData(times, missed)
}

// HasDuties reports whether the overview's card of duties has more than one line to show.
func (v *viewRequest) HasDuties() bool {
	day := v.ChainDuties.Day
	counted := v.Duties.Signed+v.Duties.Missed > 0 || day.Attested+day.MissedAttestations > 0
	return counted || v.Duties.SilentKeys > 0
}

func (v *viewRequest) DutyChart() (string, error) {
	var times, missed []float64
	for _, h := range v.Duties.Hours {
		times = append(times, float64(h.Start.Unix()))
		missed = append(missed, float64(h.Missed))
	}
	return missedChart(times, missed)
}

func (v *viewRequest) ChainChart() (string, error) {
	var times, missed []float64
	for _, h := range v.ChainDuties.Hours {
		times = append(times, float64(h.Start.Unix()))
		missed = append(missed, float64(h.Counts.MissedAttestations+h.Counts.MissedProposals+h.Counts.LostPayloads))
	}
	return missedChart(times, missed)
}

func (v *viewRequest) PoolChart(day wire.PoolDay) (string, error) {
	var times, missed []float64
	for i, n := range day.MissedByHour {
		start := v.At.Truncate(time.Hour).Add(time.Duration(i+1-len(day.MissedByHour)) * time.Hour)
		times = append(times, float64(start.Unix()))
		missed = append(missed, float64(n))
	}
	return missedChart(times, missed)
}

// Share returns the percentage of duties that were done. It rounds down, so that 100 % means that
// none was missed.
func (*viewRequest) Share(done, missed int64) string {
	hundredths := done * 10_000 / max(1, done+missed)
	return strconv.FormatFloat(float64(hundredths)/100, 'f', -1, 64) + " %"
}

// DutyShare returns the share of all kinds of duties that were done. A block without its payload
// counts as missed.
func (v *viewRequest) DutyShare(n wire.DutyCounts) string {
	done := n.Attested + n.Proposed - n.LostPayloads + n.SyncMessages
	missed := n.MissedAttestations + n.MissedProposals + n.LostPayloads + n.MissedSyncMessages
	return v.Share(done, missed)
}

func (v *viewRequest) CommitChart() (string, error) {
	var times, slow, median []float64
	for _, m := range v.Cluster.Commits {
		times = append(times, float64(m.Start.Unix()))
		slow = append(slow, m.P99Ms)
		median = append(median, m.MedianMs)
	}
	return chartData(times, slow, median)
}

func (v *viewRequest) LastCommits() wire.CommitMinute {
	return v.Cluster.Commits[len(v.Cluster.Commits)-1]
}
