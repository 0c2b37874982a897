// Package logqueue queues log lines, so that goroutines can keep logging while the output is
// blocked. Standard error blocks when it is a pipe that nobody reads, or a file on a disk that
// hangs. Without a queue, that would stop Raft and the signer.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxBytes limits the total size of the queued lines. It is enough for about 5,000 lines.
	maxBytes = 1 << 20
	// errorWait bounds how long a call that logs an error waits for its line to be written. If the
	// output is already this far behind, the call does not wait at all.
	errorWait = 50 * time.Millisecond
	// flushWait bounds [Queue.Flush].
	flushWait = 2 * time.Second
)

// Format returns a handler that formats records and writes each with one call to w.
type Format func(w io.Writer) slog.Handler

// Text returns a Format that uses [slog.TextHandler] and discards records below level.
func Text(level slog.Level) Format {
	return func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level}) }
}

// JSON returns a Format that uses [slog.JSONHandler] and discards records below level.
func JSON(level slog.Level) Format {
	return func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level}) }
}

// Queue writes lines to an output in the background, in order. While the queue is full, it drops
// new lines. When the output works again, one line says how many were dropped. The queue has a
// goroutine only while lines wait.
type Queue struct {
	out     io.Writer
	format  Format
	dropped atomic.Uint64

	mu sync.Mutex
	// writing is the batch that is being written, or nil if the queue is idle. waiting collects the
	// lines that follow it.
	writing, waiting *batch

	// unreported counts the dropped lines for which no warning has been written yet. Only drain
	// uses it.
	unreported uint64
}

// batch holds consecutive log lines, and counts the lines that were dropped once the batch was
// full.
type batch struct {
	lines   [][]byte
	size    int
	dropped uint64
	began   time.Time
	written chan struct{}
}

// New returns a queue in front of out.
func New(out io.Writer, format Format) *Queue { return &Queue{out: out, format: format} }

// Logger returns a logger that writes to the queue.
func (q *Queue) Logger() *slog.Logger { return slog.New(handler{q.format(q), q, builtInFields}) }

// Dropped returns how many lines were lost, because the queue was full or the output returned an
// error.
func (q *Queue) Dropped() uint64 { return q.dropped.Load() }

// Behind returns how long the lines that are being written have waited, or 0 if the queue is idle.
func (q *Queue) Behind() time.Duration {
	_, behind := q.backlog()
	return behind
}

// Write queues one line. It never blocks and never fails.
func (q *Queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting = &batch{began: time.Now(), written: make(chan struct{})}
	}
	b := q.waiting
	if b.size >= maxBytes {
		b.dropped++
		q.dropped.Add(1)
		return len(line), nil
	}
	b.lines = append(b.lines, bytes.Clone(line))
	b.size += len(line)
	if q.writing == nil {
		go q.drain(q.advance())
	}
	return len(line), nil
}

// advance moves the next batch from q.waiting to q.writing, and returns that batch. The caller
// holds the lock.
func (q *Queue) advance() *batch {
	q.writing = q.waiting
	q.waiting = nil
	return q.writing
}

// drain writes b and the batches that follow, until no line waits.
func (q *Queue) drain(b *batch) {
	for b != nil {
		for _, line := range b.lines {
			if _, err := q.out.Write(line); err != nil {
				q.dropped.Add(1)
				q.unreported++
			}
		}
		q.unreported += b.dropped
		q.reportDropped()
		close(b.written)
		q.mu.Lock()
		b = q.advance()
		q.mu.Unlock()
	}
}

// reportDropped writes the number of dropped lines. It bypasses the queue and the log level, so
// that neither can drop it.
func (q *Queue) reportDropped() {
	if q.unreported == 0 {
		return
	}
	r := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines dropped: the output was blocked or failed", 0)
	r.AddAttrs(slog.Uint64("count", q.unreported))
	if q.format(q.out).Handle(context.Background(), r) == nil {
		q.unreported = 0
	}
}

// Flush waits until the queued lines are written, but for two seconds at most. Call it before the
// process exits.
func (q *Queue) Flush() {
	if written, _ := q.backlog(); written != nil {
		await(written, flushWait)
	}
}

// backlog returns a channel that is closed when all queued lines are written, and how far the
// output is behind. The channel is nil if the queue is idle.
func (q *Queue) backlog() (written <-chan struct{}, behind time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.writing == nil:
		return nil, 0
	case q.waiting == nil:
		return q.writing.written, time.Since(q.writing.began)
	}
	return q.waiting.written, time.Since(q.writing.began)
}

func await(written <-chan struct{}, limit time.Duration) {
	select {
	case <-written:
	case <-time.After(limit):
	}
}

// handler is a slog.Handler that waits briefly after each error-level record until the record is
// written. A crash may follow the error, and would lose the lines that are still queued.
type handler struct {
	slog.Handler

	queue *Queue
	taken fieldNames
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	err := h.Handler.Handle(ctx, h.taken.withUniqueNames(r))
	if r.Level < slog.LevelError {
		return err
	}
	if written, behind := h.queue.backlog(); written != nil && behind < errorWait {
		await(written, errorWait-behind)
	}
	return err
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	taken, attrs := h.taken.add(attrs)
	return handler{h.Handler.WithAttrs(attrs), h.queue, taken}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue, nil}
}
