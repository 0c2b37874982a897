package auditverify

import (
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm/audit"
)

// The record of a restore says where the backup's log ended, and where the discarded log ended.
// Only audit files have the records in between, so this file checks that they do.

// reportDiscarded adds a gap for the discarded records that the files lack. It also checks the
// restores that only the cluster has (ofCluster), because the files may end before a restore.
func (s *Shipped) reportDiscarded(r *Report, ofCluster []restore) {
	if !s.hasFiles() {
		return
	}
	var restores []restore
	for _, h := range s.histories() {
		restores = append(restores, h.restores...)
	}
	seen := make(map[string]bool)
	for _, restored := range append(restores, ofCluster...) {
		if seen[restored.head().String()] {
			continue
		}
		seen[restored.head().String()] = true
		r.Gaps = append(r.Gaps, s.lostBy(restored)...)
		if !restored.sameCluster {
			r.Notes = append(r.Notes, fmt.Sprintf("restore %d loaded the backup into another cluster, so the end "+
				"of the original log is unknown: only a saved head can prove that the files contain the end "+
				"of that log",
				restored.number))
		}
	}
}

// lostBy returns the records that a restore has discarded and that the files lack.
func (s *Shipped) lostBy(r restore) []audit.Gap {
	if r.replaced.String() == r.backup.String() {
		return nil
	}
	if !r.sameCluster {
		return s.lostOfOtherCluster(r)
	}
	first := min(r.backup.Seq+1, r.replaced.Seq)
	// The files have the discarded log from the record begins on. Gaps within it are known already.
	begins := r.replaced.Seq + 1
	for _, h := range s.histories() {
		if h.has(r.replaced) {
			begins = min(begins, h.runs[0].first.Seq)
		}
	}
	switch before := s.historyBefore(r); {
	case begins <= first:
		return nil
	case begins <= r.replaced.Seq:
		return r.gap(first, begins-1, "no file contains them")
	case before != nil && before.end() < r.replaced.Seq:
		return r.gap(max(first, before.end()+1), r.replaced.Seq, endsEarly)
	default:
		return r.gap(first, r.replaced.Seq,
			"no file contains the last of them: give the files from before the restore too")
	}
}

const endsEarly = "the files end before the last record of the discarded log"

// lostOfOtherCluster is lostBy for a restore that replaced another cluster, usually a new and empty
// one. That cluster's log is no part of this one, so files need not have it. But if they have its
// beginning, they must have its end.
func (s *Shipped) lostOfOtherCluster(r restore) []audit.Gap {
	before := s.historyBefore(r)
	if before == nil || before.end() >= r.replaced.Seq {
		return nil
	}
	first := before.runs[0].first
	isOfBackupsCluster := before.has(r.backup) || slices.ContainsFunc(s.histories(), func(h *history) bool {
		return h.has(r.head()) && h.hasExactly(first)
	})
	if isOfBackupsCluster {
		return nil
	}
	return r.gap(before.end()+1, r.replaced.Seq, endsEarly)
}

// historyBefore returns the last history before the restore took effect in the files, or nil.
func (s *Shipped) historyBefore(r restore) (before *history) {
	for _, h := range s.histories() {
		if h.has(r.head()) {
			break
		}
		before = h
	}
	return before
}

func (r restore) gap(first, last uint64, why string) []audit.Gap {
	reason := fmt.Sprintf("restore %d discarded them, and %s", r.number, why)
	return []audit.Gap{{First: first, Last: last, Reason: reason}}
}
