package facts

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/relay"
)

// HoursOfDay is how many hours of counts are kept and shown.
const HoursOfDay = 24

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

// MergeRuns returns the latest state of each run of the last day, oldest first.
func MergeRuns(reports map[string]MemberReport, now time.Time) []SignerRun {
	type id struct {
		member  string
		started int64
	}
	var latest relay.Table[id, SignerRun]
	for _, r := range reports {
		for _, run := range r.Runs {
			latest.Add(id{run.Member, run.Started.UnixNano()}, relay.Of(run, run.At, HoursOfDay*time.Hour), now)
		}
	}
	runs := slices.SortedFunc(slices.Values(latest.Values(now)), func(a, b SignerRun) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Member, b.Member))
	})
	return runs[max(0, len(runs)-maxRuns):]
}
