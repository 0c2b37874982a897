package deposits

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// The search for existing deposits derives keys from the seed, index by index. It assumes that
	// the used keys have ended after gapLimit consecutive indexes without a deposit, as in BIP-44.
	// If the chain has deposits for keys that the cluster does not know, the search uses wideGap
	// instead.
	gapLimit = 20
	wideGap  = 1024
	// skipGap replaces gapLimit after a restore, in the search for keys that are newer than the
	// backup. It is large because those keys can have long gaps: if a pod was deleted before its
	// deposits were made, all the keys that it requested are left without a deposit.
	skipGap = 2048
	// maxRestoresSearched is how many consecutive unknown restores the search allows for (see
	// unknownRestores). It applies while unexplained nonces suggest that keys are missing.
	maxRestoresSearched = 8
	// lastUsualStart is the highest key index that usualStarts suggests as the start of a range.
	lastUsualStart = 1_000_000
)

// indexRange is a range of key indexes that excludes its end.
type indexRange struct{ from, to uint64 }

// usualStarts returns the indexes at which people tend to begin a range of keys: round numbers and
// the index after each.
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

// searchPlan returns the ranges of key indexes to search. found is the highest index at which a
// deposit was found so far, plus 1; it is 0 if none was found. The ranges can overlap, and they
// include all generated keys.
func searchPlan(meta *fsmpb.Meta, holes []indexRange, found uint64, wide bool) []indexRange {
	end := max(found+gapLimit, meta.GetNextIndex())
	r := meta.GetRestore()
	if r.GetOpen() {
		// Also search the next generateChunk indexes that this cluster would use. The same backup
		// may have been restored before, into a cluster that was then lost too. That cluster would
		// have generated its keys at exactly these indexes.
		end = max(end, meta.GetNextIndex()+generateChunk)
	}
	// A restore skips the key indexes from r.FirstIndex to r.NextIndex, because the original
	// cluster may have used them after the backup. That cluster used indexes in ascending order, so
	// the search of this range can stop after skipGap consecutive indexes without a deposit.
	plan := []indexRange{{0, min(end, max(r.GetFirstIndex(), found)+skipGap)}, {r.GetNextIndex(), end}}
	for _, hole := range slices.Concat(holes, gapsOf(r)) {
		plan = subtractRange(plan, indexRange{max(hole.from, found) + skipGap, hole.to})
	}
	plan = append(plan, earlierRestores(r, found)...)
	if r.GetOpen() && fsm.UnexplainedNonces(r) > 0 {
		plan = append(plan, unknownRestores(r, found)...)
	}
	if !wide {
		return plan
	}
	plan = append(append(plan, indexRange{found, found + wideGap}), usualStarts()...)
	if found > 0 {
		// Also search about IndexLeap indexes beyond the last deposit found. An earlier cluster
		// with this seed may have been restored from a backup, and a restore skips that many
		// indexes.
		plan = append(plan, indexRange{found + fsm.IndexLeap - generateChunk, found + fsm.IndexLeap + generateChunk})
	}
	return plan
}

// earlierRestores returns extra ranges of key indexes to search, in case other restores happened
// between the backup and the restore r. Every restore skips [fsm.IndexLeap] indexes. So the keys
// generated after the nth of those restores begin about n*IndexLeap indexes beyond the keys in the
// backup.
func earlierRestores(r *fsmpb.Restore, found uint64) (ranges []indexRange) {
	first := r.GetFirstIndex()
	used := (max(found, first) - first) % fsm.IndexLeap
	for n := uint64(1); n <= r.GetNumber() && first+n*fsm.IndexLeap < r.GetNextIndex(); n++ {
		from := first + n*fsm.IndexLeap
		ranges = append(ranges, indexRange{from, min(from+used+skipGap, r.GetNextIndex())})
	}
	return ranges
}

// unknownRestores returns extra ranges of key indexes to search, in case restores happened that no
// surviving state has recorded. The keys of such restores can follow the backup's keys. They can
// also follow the start of a gap, if the backup itself comes from a restore that missed those keys.
func unknownRestores(r *fsmpb.Restore, found uint64) (ranges []indexRange) {
	for _, space := range append(gapsOf(r), indexRange{r.GetFirstIndex(), fsm.FirstOfferedIndex}) {
		beyond := max(found, space.from) - space.from
		for n := range uint64(maxRestoresSearched + 1) {
			from := space.from + (beyond/fsm.IndexLeap+n)*fsm.IndexLeap
			ranges = append(ranges, indexRange{from, min(from+beyond%fsm.IndexLeap+skipGap, space.to)})
		}
	}
	return ranges
}

// gapsOf returns the long ranges of key indexes in which the restored backup had no key, such as
// the ranges that earlier restores skipped.
func gapsOf(r *fsmpb.Restore) (gaps []indexRange) {
	for _, gap := range r.GetGaps() {
		gaps = append(gaps, indexRange{gap.GetFrom(), gap.GetTo()})
	}
	return gaps
}

// holesOf returns the long gaps that adopted keys (keys found with an existing deposit) leave in
// the key indexes. For example, a cluster with the keys 0 to 99 may find an existing deposit at
// index 500,000, adopt that key, and skip the indexes in between. The search for deposits leaves
// out most of each gap, because searching it all could delay a restore for days.
func holesOf(view *fsm.View) (holes []indexRange) {
	keys := slices.SortedFunc(view.Keys(nil), func(a, b *fsmpb.Key) int {
		return cmp.Compare(a.GetIndex(), b.GetIndex())
	})
	next := uint64(0)
	for _, k := range keys {
		if k.GetAdopted() != nil && k.GetIndex() > next+skipGap && !fsm.IsOfferedIndex(k) {
			holes = append(holes, indexRange{next, k.GetIndex()})
		}
		next = k.GetIndex() + 1
	}
	return holes
}

func subtractRange(ranges []indexRange, hole indexRange) (remaining []indexRange) {
	if hole.from >= hole.to {
		return ranges
	}
	for _, r := range ranges {
		remaining = append(remaining, indexRange{r.from, min(r.to, hole.from)}, indexRange{max(r.from, hole.to), r.to})
	}
	return slices.DeleteFunc(remaining, func(r indexRange) bool { return r.from >= r.to })
}

// nextIndexes returns the lowest indexes in the ranges that are not below first. It returns at most
// limit indexes.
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

// needsWideSearch reports whether the search must also try distant key indexes, which means
// deriving thousands of keys. That is unnecessary if the cluster already knows the key of every
// deposit on the chain, as on a development chain.
func (it *depositIteration) needsWideSearch(view *fsm.View) (bool, error) {
	continuesBackup := view.RestoreOpen() && view.Meta().GetRestore().GetFirstIndex() > 0
	if it.cfg.shortSearch || continuesBackup {
		// After a restore, the missing keys directly follow the keys in the backup.
		return false, nil
	}
	if it.index.SeesGenesis() {
		return true, nil // Genesis validators have no events, so their number is unknown.
	}
	return it.hasUnknownDeposits(view)
}

func (it *depositIteration) hasUnknownDeposits(view *fsm.View) (bool, error) {
	unknown := it.index.Status().Events
	if unknown > wideGap || it.index.Anchor() > 0 {
		// Assume that unknown deposits exist if checking is impractical: the chain has too many
		// DepositEvents, or the local copy of the events lacks the oldest ones.
		return true, nil
	}
	for k := range view.Keys(nil) {
		events, err := it.index.Seen(validator.PublicKey(k.GetPubkey()))
		if err != nil {
			return false, err
		}
		unknown -= uint64(len(events))
	}
	return unknown != 0, nil
}
