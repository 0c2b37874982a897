package duty

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

const (
	// queueBytes limits the total size of the queued entries. A queued entry also keeps an old
	// state in memory, so its size is counted as its length plus entryBytes.
	queueBytes = 8 << 20
	entryBytes = 512
	// readEvery is how often the ledger polls the queue. With polling, applying an entry need not
	// wake a goroutine.
	readEvery = 100 * time.Millisecond
)

// entry is an applied log entry, with the states before and after it.
type entry struct {
	data          []byte
	results       []fsm.Result
	before, after *fsm.View
}

type queue struct {
	mu      sync.Mutex
	entries []entry
	bytes   int
}

// Observe queues a log entry that was just applied, and does not wait. If the queue is full, the
// entry is dropped, and the ledger treats the entry's epoch as incomplete: it counts no key as
// missed in that epoch.
func (l *Ledger) Observe(data []byte, results []fsm.Result, before, after *fsm.View) {
	q := &l.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes < queueBytes {
		q.bytes += len(data) + entryBytes
		q.entries = append(q.entries, entry{data, results, before, after})
	}
}

// Run adds the queued entries to the ledger until the context ends.
func (l *Ledger) Run(ctx context.Context) {
	tick := time.NewTicker(readEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			l.Drain(time.Now)
		}
	}
}

// Drain adds the queued entries to the ledger. It must not be called while [Ledger.Run] runs.
func (l *Ledger) Drain(now func() time.Time) {
	entries := l.queue.take()
	for i, e := range entries {
		l.read(e, now())
		entries[i] = entry{}
	}
}

func (q *queue) take() []entry {
	q.mu.Lock()
	defer q.mu.Unlock()
	entries := q.entries
	q.entries = nil
	q.bytes = 0
	return entries
}
