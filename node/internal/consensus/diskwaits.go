package consensus

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// diskWaits times Raft's reads and writes, so that the node notices a disk that does not answer.
type diskWaits struct {
	// slow is the duration from which an operation counts as slow.
	slow time.Duration

	mu sync.Mutex
	// pending has the start of each unfinished operation, oldest first.
	pending []time.Time
	// lastSlow is when the latest slow operation ended.
	lastSlow time.Time
}

// timed runs a disk operation and tracks how long it takes.
func (w *diskWaits) timed(operation func() error) error {
	w.mu.Lock()
	began := time.Now()
	w.pending = append(w.pending, began)
	w.mu.Unlock()
	defer w.finish(began)
	return operation()
}

func (w *diskWaits) finish(began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.pending, began.Equal)
	w.pending = slices.Delete(w.pending, i, i+1)
	if time.Since(began) >= w.slow {
		w.lastSlow = time.Now()
	}
}

// longest returns how long the oldest unfinished operation has waited, or 0 if there is none.
func (w *diskWaits) longest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		return 0
	}
	return time.Since(w.pending[0])
}

// untilSlow returns how long it takes at least until an unfinished operation is slow.
func (w *diskWaits) untilSlow() time.Duration { return w.slow - w.longest() }

// isStalled reports whether the disk is too slow for this node to lead. It looks at the oldest unfinished operation. The disk
// is stalled if that operation has taken 2*w.slow, or if it has taken w.slow and directly follows another slow operation. The
// second rule catches a disk that is steadily slow. One signature can wait for five writes, so it can be late although no
// single write reaches 2*w.slow.
func (w *diskWaits) isStalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		return false
	}
	began := w.pending[0]
	// Count this as a second slow operation only if it began after the previous one ended. Two overlapping operations may
	// both have been delayed by a single stall.
	followsSlow := !began.Before(w.lastSlow) && began.Sub(w.lastSlow) < w.slow
	steadilySlow := followsSlow && time.Since(began) >= w.slow
	return time.Since(began) >= 2*w.slow || steadilySlow
}

// wasSlow reports whether an operation is slow now, or a slow one has ended within the given time.
func (w *diskWaits) wasSlow(within time.Duration) bool {
	if w.longest() >= w.slow {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.lastSlow) < within
}

// hangFactor is the number of heartbeat timeouts after which a disk that does not answer makes a node not ready.
const hangFactor = 4

var errDiskHangs = errors.New("the member's disk hangs")

// DiskHangs reports whether this node's disk has not answered for so long that the node should serve no client. The
// limit is four heartbeat timeouts. It is one timeout if the node has given up leadership because of its disk (giveway.go).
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
	return t.waits.timed(func() error { return t.DiskLog.GetLog(index, l) })
}

// StoreLog implements raft.LogStore.
func (t timedLog) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (t timedLog) StoreLogs(logs []*raft.Log) error {
	return t.waits.timed(func() error { return t.DiskLog.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (t timedLog) DeleteRange(from, to uint64) error {
	return t.waits.timed(func() error { return t.DiskLog.DeleteRange(from, to) })
}

// TestWrite implements DiskLog.
func (t timedLog) TestWrite() error { return t.waits.timed(t.DiskLog.TestWrite) }
