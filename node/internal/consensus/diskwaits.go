package consensus

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// diskWaits times Raft's reads and writes. Each duration is divided by the operation's number of
// syncs, so that different writes can be compared. Durations exclude the time that this process has
// spent waiting for a processor.
type diskWaits struct {
	heartbeatTimeout time.Duration
	processor        *processorWaits

	mu sync.Mutex
	// pending holds the unfinished operations. writes holds the latest finished operations that
	// made a sync. Both are sorted oldest first.
	pending, writes []diskOperation
	// peaks holds each recent write that took longer than all later writes.
	peaks []diskOperation
}

// keptWrites is the maximum length of [diskWaits.writes]. It is small, because an idle cluster
// writes only every few seconds.
const keptWrites = 5

type diskOperation struct {
	began, ended time.Time
	syncs        int
	// stalledBefore is the value of [processorWaits.stalled] at the start.
	stalledBefore time.Duration
	// took is set at the end.
	took time.Duration
}

// timeOf returns an operation's duration per sync, or the duration so far if it has not ended.
func (w *diskWaits) timeOf(o diskOperation) time.Duration {
	if !o.ended.IsZero() {
		return o.took
	}
	stalled := w.processor.stalled() - o.stalledBefore
	return max(0, time.Since(o.began)-stalled) / time.Duration(max(o.syncs, 1))
}

// timed runs a disk operation that makes the given number of syncs.
func (w *diskWaits) timed(syncs int, operation func() error) error {
	w.mu.Lock()
	o := diskOperation{began: time.Now(), syncs: syncs, stalledBefore: w.processor.stalled()}
	w.pending = append(w.pending, o)
	w.mu.Unlock()
	defer w.finish(o)
	return operation()
}

func (w *diskWaits) finish(o diskOperation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.pending, o)
	w.pending = slices.Delete(w.pending, i, i+1)
	if o.syncs == 0 {
		return
	}
	o.took = w.timeOf(o)
	o.ended = time.Now()
	w.writes = append(w.writes, o)
	w.writes = slices.Delete(w.writes, 0, max(0, len(w.writes)-keptWrites))
	w.peaks = slices.DeleteFunc(w.peaks, func(peak diskOperation) bool {
		return peak.took <= o.took || !w.isRecent(peak)
	})
	w.peaks = append(w.peaks, o)
}

func (w *diskWaits) isRecent(o diskOperation) bool {
	return o.ended.IsZero() || time.Since(o.ended) < 2*w.heartbeatTimeout
}

// longest returns how long the oldest unfinished operation has waited in total, or 0 if there is
// none.
func (w *diskWaits) longest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		return 0
	}
	return time.Since(w.pending[0].began)
}

// diskDelay says how slow a disk is at the moment.
type diskDelay struct {
	// pending is how long the oldest unfinished operation has waited.
	pending time.Duration
	// steady is the shorter duration of the last two writes, so a single stall does not raise it.
	steady time.Duration
}

// perWrite combines both delays. The pending wait counts half, so that one stall weighs as much as
// two stalls of half its length.
func (d diskDelay) perWrite() time.Duration { return max(d.pending/2, d.steady) }

func (w *diskWaits) delay() (d diskDelay) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(w.writes)
	if n >= 2 && time.Since(w.writes[n-1].ended) < w.heartbeatTimeout {
		d.steady = w.minDurationOf(w.writes[n-2], w.writes[n-1])
	}
	if len(w.pending) > 0 {
		d.pending = w.timeOf(w.pending[0])
	}
	if len(w.pending) > 0 && n >= 1 {
		d.steady = max(d.steady, w.minDurationOf(w.writes[n-1], w.pending[0]))
	}
	return d
}

// minDurationOf returns the shorter duration of two consecutive operations. It returns 0 if they
// are far apart. It also returns 0 if they overlap, because a single stall may then have delayed
// both.
func (w *diskWaits) minDurationOf(first, second diskOperation) time.Duration {
	if between := second.began.Sub(first.ended); between < 0 || between >= 2*w.heartbeatTimeout {
		return 0
	}
	return min(first.took, w.timeOf(second))
}

// slowestRecentWrite returns the longest duration of a write in the last two heartbeat timeouts. A
// small test write alone would not prove that this disk is faster than the leader's: the leader may
// be waiting for a large entry that is just as slow on this disk.
func (w *diskWaits) slowestRecentWrite() (slowest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, o := range slices.Concat(w.pending, w.peaks) {
		if w.isRecent(o) {
			slowest = max(slowest, w.timeOf(o))
		}
	}
	return slowest
}

func (w *diskWaits) wroteWithin(d time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.writes) > 0 && time.Since(w.writes[len(w.writes)-1].ended) < d
}

// provedFaster reports whether a write has just ended, and no recent one has reached the limit.
func (w *diskWaits) provedFaster(limit time.Duration) bool {
	return w.wroteWithin(w.heartbeatTimeout/2) && w.slowestRecentWrite() < limit
}

// needsTest reports whether a test write is needed to keep provedFaster true: the disk is idle and
// was fast, but its last write will soon be too old.
func (w *diskWaits) needsTest(limit time.Duration) bool {
	return w.longest() == 0 && !w.wroteWithin(w.heartbeatTimeout/4) && w.slowestRecentWrite() < limit
}

// typical returns the median time of the last writes.
func (w *diskWaits) typical() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var times [keptWrites]time.Duration
	for i, o := range w.writes {
		times[i] = o.took
	}
	slices.Sort(times[:len(w.writes)])
	return times[(len(w.writes)-1)/2]
}

// SyncTime returns how long a sync of this node's disk takes: the median of the last five writes.
func (r *Raft) SyncTime() time.Duration { return r.waits.typical() }

// hangFactor is the number of heartbeat timeouts after which a disk that does not answer makes a
// node not ready.
const hangFactor = 4

var errDiskHangs = errors.New("the member's disk hangs")

// DiskHangs reports whether this node's disk has not answered for so long that the node should
// serve no client. The limit is four heartbeat timeouts. It is one timeout if the node has given up
// leadership because of its disk (giveway.go).
func (r *Raft) DiskHangs() (waited time.Duration, hangs bool) {
	waited = r.waits.longest()
	limit := hangFactor * r.cfg.HeartbeatTimeout
	if r.trans.isSilenced(r.CurrentTerm()) {
		limit = r.cfg.HeartbeatTimeout
	}
	return waited, waited >= limit
}

// DiskLog is the Raft log on disk.
type DiskLog interface {
	raft.LogStore
	// TestWrite makes a write that changes nothing, and waits until it is on disk.
	TestWrite() error
}

// timedLog times the operations of a log that wait for the disk.
type timedLog struct {
	DiskLog

	waits *diskWaits
}

// GetLog implements raft.LogStore.
func (t timedLog) GetLog(index uint64, l *raft.Log) error {
	return t.waits.timed(0, func() error { return t.DiskLog.GetLog(index, l) })
}

// StoreLog implements raft.LogStore.
func (t timedLog) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (t timedLog) StoreLogs(logs []*raft.Log) error {
	return t.waits.timed(1, func() error { return t.DiskLog.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (t timedLog) DeleteRange(from, to uint64) error {
	return t.waits.timed(1, func() error { return t.DiskLog.DeleteRange(from, to) })
}

// TestWrite implements DiskLog.
func (t timedLog) TestWrite() error { return t.waits.timed(1, t.DiskLog.TestWrite) }
