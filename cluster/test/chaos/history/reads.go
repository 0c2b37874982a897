package history

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"
)

// maxOfAKind limits the reported violations of one kind.
const maxOfAKind = 5

// CheckReads compares all reads, including stale ones, by their applied index. It returns the
// violations.
func CheckReads(ops []Op) []string {
	reads := slices.DeleteFunc(slices.Clone(ops), func(o Op) bool {
		isWrite := o.Kind != Read && o.Kind != StaleRead
		return isWrite || o.Outcome != Done
	})
	var found []string
	for _, check := range []func() []string{
		func() []string { return sameIndexSameAnswer(reads) },
		func() []string { return fencesGrow(reads) },
		func() []string { return fencesAreUnique(ops) },
		func() []string { return nodesGoForward(reads) },
		func() []string { return latestIsSeen(reads) },
		func() []string { return nothingFromTheFuture(ops) },
	} {
		wrong := check()
		if more := len(wrong) - maxOfAKind; more > 0 {
			wrong = append(wrong[:maxOfAKind], fmt.Sprintf("and %d more of this kind", more))
		}
		found = append(found, wrong...)
	}
	return found
}

type podAtIndex struct {
	pod   string
	index uint64
}

// sameIndexSameAnswer checks that all nodes have the same state at the same index.
func sameIndexSameAnswer(reads []Op) (found []string) {
	first := map[podAtIndex]Op{}
	for _, o := range reads {
		at := podAtIndex{o.Pod, o.Index}
		other, known := first[at]
		switch {
		case !known:
			first[at] = o
		case !reflect.DeepEqual(other.Held, o.Held) || other.Waiting != o.Waiting:
			found = append(found, fmt.Sprintf("different responses at one index: %s; and %s", other, o))
		}
	}
	return found
}

// fencesGrow checks that the fence of a pod name never decreases with the index.
func fencesGrow(reads []Op) (found []string) {
	sorted := slices.Clone(reads)
	slices.SortStableFunc(sorted, func(a, b Op) int { return cmp.Compare(a.Index, b.Index) })
	last := map[string]Op{}
	for _, o := range sorted {
		if o.Held == nil {
			continue
		}
		before, known := last[o.Pod]
		if known && before.Held.Fence > o.Held.Fence {
			found = append(found, fmt.Sprintf("a fence decreased: %s; then %s", before, o))
		}
		if known && before.Held.Fence == o.Held.Fence && before.Held.Proven && !o.Held.Proven {
			found = append(found, fmt.Sprintf("a proof was lost: %s; then %s", before, o))
		}
		last[o.Pod] = o
	}
	return found
}

// fencesAreUnique checks that each change of an allocation has a separate fence.
func fencesAreUnique(ops []Op) (found []string) {
	first := map[int64]Op{}
	for _, o := range ops {
		if o.Held == nil || o.Outcome != Done {
			continue
		}
		other, known := first[o.Held.Fence]
		switch {
		case !known:
			first[o.Held.Fence] = o
		case other.Pod != o.Pod || other.Held.UID != o.Held.UID || other.Held.Resting != o.Held.Resting ||
			!slices.Equal(other.Held.Keys, o.Held.Keys):
			found = append(found, fmt.Sprintf("same fence for different allocations: %s; and %s", other, o))
		}
	}
	return found
}

// nodesGoForward checks that the applied index of a process never decreases.
func nodesGoForward(reads []Op) (found []string) {
	sorted := slices.Clone(reads)
	slices.SortFunc(sorted, func(a, b Op) int { return cmp.Compare(a.Begin, b.Begin) })
	ended := newHighestRead[int]()
	for _, o := range sorted {
		if o.PID == 0 {
			continue
		}
		if before, known := ended.endedBefore(o.PID, o.Begin); known && before.Index > o.Index {
			found = append(found, fmt.Sprintf("the applied index of n%d decreased: %s; then %s", o.Node+1, before, o))
		}
		ended.add(o.PID, o)
	}
	return found
}

// latestIsSeen checks that a linearizable read is at least as recent as all earlier reads.
func latestIsSeen(reads []Op) (found []string) {
	sorted := slices.Clone(reads)
	slices.SortFunc(sorted, func(a, b Op) int { return cmp.Compare(a.Begin, b.Begin) })
	ended := newHighestRead[string]()
	for _, o := range sorted {
		if before, known := ended.endedBefore("", o.Begin); known && o.Kind == Read && before.Index > o.Index {
			found = append(found, fmt.Sprintf("a linearizable read is outdated: %s; then %s", before, o))
		}
		ended.add("", o)
	}
	return found
}

// nothingFromTheFuture checks that no response contains a pod before its first request.
func nothingFromTheFuture(ops []Op) (found []string) {
	asked := map[string]time.Duration{}
	for _, o := range ops {
		if begin, known := asked[o.UID]; o.Kind == Allocate && (!known || o.Begin < begin) {
			asked[o.UID] = o.Begin
		}
	}
	for _, o := range ops {
		if o.Held == nil {
			continue
		}
		if begin, known := asked[o.Held.UID]; !known || begin > o.End {
			found = append(found, "allocation before the first request: "+o.String())
		}
	}
	return found
}

// highestRead finds the read with the highest index that had ended at a given time. The caller must
// add operations, and ask for times, in the order of the operations' begins.
type highestRead[K comparable] struct {
	pending map[K][]Op // not ended at the last given time
	best    map[K]Op
}

func newHighestRead[K comparable]() highestRead[K] {
	return highestRead[K]{pending: map[K][]Op{}, best: map[K]Op{}}
}

func (h highestRead[K]) add(key K, o Op) { h.pending[key] = append(h.pending[key], o) }

func (h highestRead[K]) endedBefore(key K, at time.Duration) (Op, bool) {
	h.pending[key] = slices.DeleteFunc(h.pending[key], func(o Op) bool {
		if o.End >= at {
			return false
		}
		if best, known := h.best[key]; !known || o.Index > best.Index {
			h.best[key] = o
		}
		return true
	})
	best, known := h.best[key]
	return best, known
}
