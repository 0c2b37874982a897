package page

import (
	"slices"

	"github.com/keysteward/keysteward/api/wire"
)

// resultColumn is one kind of result of the pods of a shared pool. Its value is "" if it is not
// known for a pod.
type resultColumn struct {
	Title, Hint string
	value       func(*wire.PodResults) string
}

var resultColumns = []resultColumn{
	{"Keys in use", "", keysInUse},
	{"Sole keys", "Keys that are not served by any other fault-free pod", func(r *wire.PodResults) string {
		return groupDigits(r.SoleKeys)
	}},
	{"Blocks asked", "", func(r *wire.PodResults) string { return formatPartOf(r.BlocksAsked, r.BlocksDue) }},
	{"Landed", "", func(r *wire.PodResults) string { return formatPartOf(r.BlocksLanded, r.BlocksSigned) }},
	{"Sync asked", "", func(r *wire.PodResults) string { return formatPartOf(r.SyncAsked, r.SyncDue) }},
	{"Right votes", "", func(r *wire.PodResults) string {
		return formatPartOf(r.Votes-r.WrongHead-r.WrongTarget, r.Votes)
	}},
}

func keysInUse(r *wire.PodResults) string {
	if r.KeysInUse == nil {
		return ""
	}
	return groupDigits(*r.KeysInUse)
}

func formatPartOf(part, all int64) string {
	if all == 0 {
		return ""
	}
	return groupDigits(part) + " of " + groupDigits(all)
}

// Of returns the column's cell for a pod.
func (c resultColumn) Of(p wire.PoolPod) string {
	if p.Results == nil {
		return ""
	}
	return c.value(p.Results)
}

// resultTable has the columns that are known for at least one pod.
type resultTable []resultColumn

func resultsOf(pods []wire.PoolPod) (known resultTable) {
	for _, column := range resultColumns {
		if slices.ContainsFunc(pods, func(p wire.PoolPod) bool { return column.Of(p) != "" }) {
			known = append(known, column)
		}
	}
	return known
}
