package figures

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func seesHolder(c *access.Caller, h duty.Holder) bool {
	s := scope.Holder(h)
	return s.IsVisibleTo(c)
}

func chainDuties(f *facts.Facts, c *access.Caller) (d wire.ChainDuties) {
	if f.Chain == nil || f.Chain.Epoch == 0 {
		return d
	}
	d.Epoch = httpserver.Int(f.Chain.Epoch)
	d.Ended = f.Chain.Ended
	groups := func(all []duty.Group) (list []wire.DutyGroup) {
		for _, g := range all {
			if seesHolder(c, g.Holder) {
				list = append(list, wire.DutyGroup{
					Pool:        g.Pool,
					Namespace:   g.Namespace,
					Pod:         g.Pod,
					Counts:      wire.DutyCounts(g.Counts),
					Failing:     g.Failing,
					FailingSync: g.FailingSync,
					Why:         f.MissReason(g),
				})
			}
		}
		return list
	}
	proposals := func(
		all []watcher.Proposal, after time.Time, convert func(watcher.Proposal) wire.Proposal,
	) (list []wire.Proposal) {
		for _, p := range all {
			if seesHolder(c, p.Holder) && p.At.After(after) {
				list = append(list, convert(p))
			}
		}
		return list
	}
	first := f.At.UTC().Truncate(time.Hour).Add(-(facts.HoursOfDay - 1) * time.Hour)
	d.Pools = groups(f.Chain.Pools)
	d.Pods = groups(f.Chain.Pods)
	d.Upcoming = proposals(f.Chain.Upcoming, f.At, facts.ProposalOf)
	d.MissedProposals = proposals(f.Chain.Missed, first, func(p watcher.Proposal) wire.Proposal {
		return f.ExplainProposal(p, facts.NoBlock)
	})
	d.LostPayloads = proposals(f.Chain.WithoutPayload, first, func(p watcher.Proposal) wire.Proposal {
		return f.ExplainProposal(p, facts.NoPayload)
	})
	d.PaidElsewhere = proposals(f.MispaidBlocks(), first, facts.ProposalOf)
	d.PoolDays = poolDays(f, c, first)
	if !c.Limited() {
		addDay(f, &d, first)
	}
	return d
}

// poolDays sums up the done and missed duties of each pool that the caller has access to. It covers
// 24 hours, starting at the time first.
func poolDays(f *facts.Facts, c *access.Caller, first time.Time) []wire.PoolDay {
	days := map[string]wire.PoolDay{}
	for _, h := range f.Chain.Hours {
		i := int(h.Start.Sub(first) / time.Hour)
		for pool, counts := range h.Pools {
			if i < 0 || i >= facts.HoursOfDay || !c.HasPool(pool) {
				continue
			}
			day, known := days[pool]
			if !known {
				day = wire.PoolDay{Pool: pool, MissedByHour: make([]int64, facts.HoursOfDay)}
			}
			day.Done += counts.Done
			day.Missed += counts.Missed
			day.MissedByHour[i] = counts.Missed
			days[pool] = day
		}
	}
	return slices.SortedFunc(maps.Values(days), func(a, b wire.PoolDay) int { return cmp.Compare(a.Pool, b.Pool) })
}

// addDay adds the duty counts of 24 hours to d, starting at the time first. It also records when
// the data begins, and how many epochs since then were not read from the chain.
func addDay(f *facts.Facts, d *wire.ChainDuties, first time.Time) {
	for i := range facts.HoursOfDay {
		d.Hours = append(d.Hours, wire.ChainHour{Start: first.Add(time.Duration(i) * time.Hour)})
	}
	var day duty.Counts
	read := 0
	for _, h := range f.Chain.Hours {
		i := int(h.Start.Sub(first) / time.Hour)
		if i < 0 || i >= facts.HoursOfDay {
			continue
		}
		d.Hours[i].Counts = wire.DutyCounts(h.Counts)
		day = day.Plus(h.Counts)
		d.Since = cmp.Or(d.Since, h.First, h.Start)
		read += h.Epochs
	}
	d.Day = wire.DutyCounts(day)
	if epoch := f.Chain.Ended.Sub(f.Chain.Began); read > 0 && epoch > 0 {
		d.UnreadEpochs = max(0, int(f.Chain.Ended.Sub(d.Since)/epoch)-read)
	}
}

func dutyCounts(f *facts.Facts) (d wire.Duties) {
	d.SilentKeys = len(f.Silent.Keys)
	first := f.At.UTC().Truncate(time.Hour).Add(-(facts.HoursOfDay - 1) * time.Hour)
	runs := facts.MergeRuns(f.Reports, f.At)
	for _, r := range f.Reports {
		for i := len(d.Hours); r.Signer && i < facts.HoursOfDay; i++ {
			d.Hours = append(d.Hours, wire.DutyHour{Start: first.Add(time.Duration(i) * time.Hour)})
		}
	}
	if len(d.Hours) == 0 {
		return d
	}
	since := f.At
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
