package deposits

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// gapLimit is the number of consecutive indexes without a deposit that ends a range of keys (BIP-44). wideGap replaces it
	// if the chain has deposits for unknown keys.
	gapLimit = 20
	wideGap  = 1024
	// skipGap is the gap limit for the keys of a history that a restore has lost. It is large because a pod that was deleted
	// before its deposits were made leaves a gap of as many keys as it requested.
	skipGap = 2048
	// lastUsualStart is the highest index at which the search expects a range to begin.
	lastUsualStart = 1_000_000
)

// indexRange is a range of key indexes that excludes its end.
type indexRange struct{ from, to uint64 }

// usualStarts returns the indexes at which people tend to begin a range of keys: round numbers and the index after each.
func usualStarts() []indexRange {
	starts := []indexRange{{lastUsualStart, lastUsualStart + gapLimit}}
	for unit := uint64(100); 10*unit < lastUsualStart; unit *= 10 {
		for digits := uint64(10); digits < 100; digits++ {
			length := uint64(2)
			if digits%10 == 0 {
				length = gapLimit
			}
			starts = append(starts, indexRange{digits * unit, digits*unit + length})
		}
	}
	for power := uint64(wideGap); power < lastUsualStart; power *= 2 {
		starts = append(starts, indexRange{power, power + 2})
	}
	return starts
}

// searchPlan returns the ranges of key indexes to search. found is the index after the last key with a deposit so far, or 0.
// The ranges can overlap, and they include all generated keys.
func searchPlan(meta *fsmpb.Meta, holes []indexRange, found uint64, wide bool) []indexRange {
	end := max(found+gapLimit, meta.GetNextIndex())
	r := meta.GetRestore()
	if r.GetOpen() {
		// Another cluster, now lost too, may have been restored from the same backup. It would have generated keys from the same
		// index on.
		end = max(end, meta.GetNextIndex()+generateChunk)
	}
	// A restore skips the indexes that the lost history may have used. That history used them in order, so the search of the
	// skipped range ends after a gap of skipGap.
	plan := []indexRange{{0, min(end, max(r.GetFirstIndex(), found)+skipGap)}, {r.GetNextIndex(), end}}
	for _, hole := range holes {
		plan = without(plan, indexRange{max(hole.from, found) + skipGap, hole.to})
	}
	plan = append(plan, earlierRestores(r, found)...)
	if !wide {
		return plan
	}
	plan = append(append(plan, indexRange{found, found + wideGap}), usualStarts()...)
	if found > 0 {
		// An earlier cluster with this seed would have continued here after a restore.
		plan = append(plan, indexRange{found + fsm.IndexLeap - generateChunk, found + fsm.IndexLeap + generateChunk})
	}
	return plan
}

// earlierRestores returns the ranges in which the lost history would have continued if it had restores of its own. Each such
// restore skipped [fsm.IndexLeap] indexes after those that were used until then.
func earlierRestores(r *fsmpb.Restore, found uint64) (ranges []indexRange) {
	first := r.GetFirstIndex()
	used := (max(found, first) - first) % fsm.IndexLeap
	for n := uint64(1); n <= r.GetNumber() && first+n*fsm.IndexLeap < r.GetNextIndex(); n++ {
		from := first + n*fsm.IndexLeap
		ranges = append(ranges, indexRange{from, min(from+used+skipGap, r.GetNextIndex())})
	}
	return ranges
}

// holesOf returns the long ranges without keys that end at an adopted key. The cluster has skipped
// them, and searching them could delay a restore for days.
func holesOf(view *fsm.View) (holes []indexRange) {
	keys := slices.SortedFunc(view.Keys(nil), func(a, b *fsmpb.Key) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) })
	next := uint64(0)
	for _, k := range keys {
		if k.GetAdopted() != nil && k.GetIndex() > next+skipGap && !fsm.IsOfferedIndex(k) {
			holes = append(holes, indexRange{next, k.GetIndex()})
		}
		next = k.GetIndex() + 1
	}
	return holes
}

func without(ranges []indexRange, hole indexRange) (rest []indexRange) {
	if hole.from >= hole.to {
		return ranges
	}
	for _, r := range ranges {
		rest = append(rest, indexRange{r.from, min(r.to, hole.from)}, indexRange{max(r.from, hole.to), r.to})
	}
	return slices.DeleteFunc(rest, func(r indexRange) bool { return r.from >= r.to })
}

// nextIndexes returns the lowest indexes in the ranges that are not below first. It returns at most limit indexes.
func nextIndexes(ranges []indexRange, first uint64, limit int) []uint64 {
	slices.SortFunc(ranges, func(a, b indexRange) int { return cmp.Compare(a.from, b.from) })
	var indexes []uint64
	for _, r := range ranges {
		for i := max(first, r.from); i < r.to && len(indexes) < limit; i++ {
			indexes = append(indexes, i)
			first = i + 1
		}
	}
	return indexes
}

// needsWideSearch reports whether the chain may have deposits for the seed's keys at any index. If the chain has no deposits
// for unknown keys, as on a development chain, thousands of keys need not be derived.
func (p *pass) needsWideSearch(view *fsm.View) (bool, error) {
	if p.cfg.shortSearch || view.RestoreOpen() && view.Meta().GetRestore().GetFirstIndex() > 0 {
		return false, nil // After a restore, the lost history used the indexes that follow the keys in the backup.
	}
	return p.hasUnknownDeposits(view)
}

func (p *pass) hasUnknownDeposits(view *fsm.View) (bool, error) {
	unknown := p.index.Status().Events
	if unknown > wideGap || p.index.Anchor() > 0 {
		return true, nil // There are too many events to count, or the index lacks those before its anchor.
	}
	for k := range view.Keys(nil) {
		events, err := p.index.Seen(validator.PublicKey(k.GetPubkey()))
		if err != nil {
			return false, err
		}
		unknown -= uint64(len(events))
	}
	return unknown != 0, nil
}
