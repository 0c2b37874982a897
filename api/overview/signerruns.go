package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// maxRuns limits the runs that members relay to each other. The newest are kept.
const maxRuns = 48

// SignerRun has the signing requests that a member has counted during one run of its process.
// Members relay each other's runs, so that the counts survive a restart unless all members restart
// together.
type SignerRun struct {
	Member  string    `json:"member"`
	Started time.Time `json:"started"`
	// At is when the process reported these hours, by its own clock.
	At    time.Time       `json:"at"`
	Hours []wire.DutyHour `json:"hours,omitempty"`
}

// mergeRuns returns the latest state of each run of the last day, oldest first.
func mergeRuns(reports map[string]receivedReport, now time.Time) []SignerRun {
	type id struct {
		member  string
		started int64
	}
	latest := make(map[id]SignerRun)
	for _, r := range reports {
		for _, run := range r.Runs {
			key := id{run.Member, run.Started.UnixNano()}
			if now.Sub(run.At) < hoursOfDay*time.Hour && !run.At.Before(latest[key].At) {
				latest[key] = run
			}
		}
	}
	runs := slices.SortedFunc(maps.Values(latest), func(a, b SignerRun) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Member, b.Member))
	})
	return runs[max(0, len(runs)-maxRuns):]
}

func (ov *fullOverview) dutyCounts() (d wire.Duties) {
	d.SilentKeys = len(ov.silentKeys)
	first := ov.at.UTC().Truncate(time.Hour).Add(-(hoursOfDay - 1) * time.Hour)
	runs := mergeRuns(ov.reports, ov.at)
	for _, r := range ov.reports {
		for i := len(d.Hours); r.Signer && i < hoursOfDay; i++ {
			d.Hours = append(d.Hours, wire.DutyHour{Start: first.Add(time.Duration(i) * time.Hour)})
		}
		if r.Signer && r.Runs == nil { // Earlier versions report only their own counts.
			runs = append(runs, SignerRun{Hours: r.Duties})
		}
	}
	if len(d.Hours) == 0 {
		return d
	}
	since := ov.at
	for _, run := range runs {
		if run.Started.Before(since) {
			since = run.Started
		}
		for _, h := range run.Hours {
			if i := int(h.Start.Sub(first) / time.Hour); i >= 0 && i < len(d.Hours) {
				d.Signed += h.Signed
				d.Missed += h.Missed
				d.Hours[i].Signed += h.Signed
				d.Hours[i].Missed += h.Missed
			}
		}
	}
	if since.After(first) {
		d.Since = since.UTC()
	}
	return d
}
