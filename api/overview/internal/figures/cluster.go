package figures

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

func confirmations(f *facts.Facts) (list []wire.Confirmation) {
	for member, r := range f.Signers() {
		if r.Needed == 0 {
			continue
		}
		c := wire.Confirmation{Member: member, Needed: r.Needed, Mode: string(r.Mode)}
		for _, v := range r.Views {
			c.BeaconNodes = append(c.BeaconNodes, wire.BeaconNodeView{
				Host: v.Host, State: v.State, Source: v.Source, Target: v.Target, Detail: v.Detail,
			})
		}
		list = append(list, c)
	}
	return list
}

// commitTimes merges the members' commit times of the last hour. If a minute had two leaders, it
// uses the slower times.
func commitTimes(f *facts.Facts) []wire.CommitMinute {
	minutes := make(map[int64]wire.CommitMinute)
	for _, r := range f.Reports {
		for _, m := range r.Commits {
			if other := minutes[m.Start.Unix()]; f.At.Sub(m.Start) < time.Hour {
				m.Entries += other.Entries
				m.MedianMs = max(m.MedianMs, other.MedianMs)
				m.P99Ms = max(m.P99Ms, other.P99Ms)
				minutes[m.Start.Unix()] = m
			}
		}
	}
	return slices.SortedFunc(maps.Values(minutes), func(a, b wire.CommitMinute) int { return a.Start.Compare(b.Start) })
}

// withoutDetails redacts the figures for a caller with access to just a part of the cluster. It
// keeps only what such a caller can also read from /v1/cluster.
func withoutDetails(f wire.ClusterFigures) wire.ClusterFigures {
	f.Members = slices.Clone(f.Members)
	f.Backups = wire.Backups{}
	for i, m := range f.Members {
		f.Members[i] = wire.MemberFigures{ID: m.ID, Name: m.Name, Voter: m.Voter, State: m.State, Lag: m.Lag}
	}
	return f
}
