package auditlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// batchDelay is how long to wait for further records that can share a disk sync.
	batchDelay = 200 * time.Millisecond
	// The delay after a failure doubles from firstRetry to maxRetry.
	firstRetry = time.Second
	maxRetry   = 30 * time.Second
	// hangsAfter is the duration after which a batch that is still being written counts as a
	// failure.
	hangsAfter = 10 * time.Second
)

// batchRecords is the maximum number of audit records that are written with one fsync. It is high
// enough for the file to keep up with a busy cluster, which creates fewer records than this during
// one fsync.
const batchRecords = 4000

// Config configures a [Shipper].
type Config struct {
	// Path is the path of the audit file, which is created with mode 0600.
	Path string
	// Stream, if set, receives the records in place of a file. Path then only names it in messages.
	Stream io.Writer
	// StateFile is the path of a file that stores the position of the last written record. With
	// that position, no record is skipped or repeated when the audit file is rotated. StateFile
	// belongs in the node's data folder.
	StateFile string
	// FolderLost returns an error if the node's data folder was deleted or replaced. StateFile is
	// then no longer written. FolderLost may be nil.
	FolderLost func() error
	// View returns the applied state.
	View func() *fsm.View
	// Logger and Metrics may be nil.
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// Shipper appends a node's audit records to a file. It keeps the file locked against other
// processes until Close.
type Shipper struct {
	cfg     Config
	log     *slog.Logger
	out     *output
	stream  *stream // stream is nil unless Config.Stream is set.
	metrics *metrics

	// last is the position of the last record that was written to disk.
	last atomic.Pointer[audit.Head]
	// restores is how many times the cluster had been restored from a backup when the last record
	// was written.
	restores uint64
	// era is the oldest era of the state whose records may not all be written yet.
	era     *fsm.Era
	failure atomic.Pointer[string]
	// hangsAfter holds the constant of the same name, so that tests can shorten it.
	hangsAfter time.Duration
}

// Open opens the audit file and removes an incomplete last line. If the file does not end with an
// audit record, Open fails and leaves it unchanged.
func Open(cfg Config) (*Shipper, error) {
	s := &Shipper{cfg: cfg, log: cfg.Logger, metrics: newMetrics(), hangsAfter: hangsAfter}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	remembered, restores, err := readState(cfg.StateFile)
	if err != nil {
		return nil, err
	}
	s.restores = restores
	s.era = cfg.View().Era()
	s.last.Store(&remembered)
	if cfg.Stream != nil {
		s.stream = &stream{out: cfg.Stream}
	} else if err := s.reopen(); err != nil {
		return nil, err
	}
	if cfg.Metrics != nil {
		for _, c := range s.metrics.collectors(s) {
			if err := cfg.Metrics.Register(c); err != nil {
				return nil, errors.Join(fmt.Errorf("metrics of the audit file: %w", err), s.Close())
			}
		}
	}
	return s, nil
}

// Close closes the file. Run must have returned.
func (s *Shipper) Close() error {
	out := s.out
	s.out = nil
	if out == nil {
		return nil
	}
	return out.close()
}

// Run appends records until the context ends; it then returns nil. It may be called once.
func (s *Shipper) Run(ctx context.Context) error {
	if s.stream != nil {
		s.stream.stopping = ctx.Done()
	}
	retry := sleep.Backoff(firstRetry, maxRetry)
	for ctx.Err() == nil {
		view := s.cfg.View()
		changes := view.WatchAudit()
		more, err := s.shipWithWatchdog(view)
		s.logFailure(err)
		switch {
		case err != nil:
			_ = sleep.For(ctx, retry.NextBackOff())
			continue
		case more:
			continue
		}
		retry.Reset()
		if changes.Wait(ctx.Done()) {
			_ = sleep.For(ctx, batchDelay)
		}
	}
	s.finishDiscarded()
	return nil
}

// finishDiscarded writes the rest of the logs that restores have discarded when the node stops,
// because the next start may not have them. It leaves a failing file alone.
func (s *Shipper) finishDiscarded() {
	for s.failure.Load() == nil && s.unwrittenDiscarded() != nil {
		_, err := s.shipWithWatchdog(s.cfg.View())
		s.logFailure(err)
	}
}

// shipWithWatchdog writes one batch with ship. If that takes longer than s.hangsAfter, it logs a
// failure and keeps waiting.
func (s *Shipper) shipWithWatchdog(view *fsm.View) (more bool, err error) {
	reported := make(chan struct{})
	report := time.AfterFunc(s.hangsAfter, func() {
		defer close(reported)
		s.logFailure(fmt.Errorf("the file system has not responded for %v", s.hangsAfter))
	})
	more, err = s.ship(view)
	if !report.Stop() {
		<-reported
	}
	return more, err
}

// ship writes one batch of new records, and reports whether there are more. The records that a
// restore has discarded come before those of the current view.
func (s *Shipper) ship(current *fsm.View) (more bool, err error) {
	if discarded := s.unwrittenDiscarded(); discarded != nil {
		_, err := s.shipFrom(discarded, s.nextDiscarded)
		return true, err
	}
	if _, next := current.Era().End(); next != nil {
		// The state was replaced just now, so the view is outdated.
		return true, nil
	}
	return s.shipFrom(current, s.next)
}

// unwrittenDiscarded returns the oldest discarded log that has records left to write, or nil. It
// lets go of the earlier ones.
func (s *Shipper) unwrittenDiscarded() *fsm.View {
	for {
		discarded, next := s.era.End()
		if next == nil {
			return nil
		}
		if discarded != nil {
			if batch, _ := s.nextDiscarded(discarded); len(batch) > 0 {
				return discarded
			}
		}
		s.era = next
	}
}

// nextDiscarded is [Shipper.next] for a discarded log. It returns nothing if the file has gone on
// with another history, as it has when a node with a new disk replays a restore.
func (s *Shipper) nextDiscarded(view *fsm.View) (lines []audit.Line, more bool) {
	g := gapAfter(view, *s.last.Load(), view.AuditAnchor())
	isOtherHistory := g != nil && g.First > g.Last
	if isOtherHistory && view.Meta().GetRestore().GetNumber() <= s.restores {
		return nil, false
	}
	return s.next(view)
}

func (s *Shipper) shipFrom(view *fsm.View, next func(*fsm.View) ([]audit.Line, bool)) (more bool, err error) {
	batch, more := next(view)
	if len(batch) == 0 {
		return false, nil
	}
	if s.stream != nil {
		return more, s.shipToStream(view, batch)
	}
	reopened, err := s.reopenIfMoved()
	if err != nil {
		return false, err
	}
	if reopened {
		// The reopened file may end with a different record, so compute the batch again.
		batch, more = next(view)
		if len(batch) == 0 {
			return false, nil
		}
	}
	if err := s.out.append(batch); err != nil {
		// Close the file, because reopening it removes an incomplete line.
		s.closeOutput()
		return false, err
	}
	return more, s.recordWritten(view, batch)
}

// next returns the next batch of lines. After a restore, the batch begins with a line that marks a
// gap, followed by the restored records. Their sequence numbers can be lower than the numbers that
// are already in the file.
func (s *Shipper) next(view *fsm.View) (lines []audit.Line, more bool) {
	last := *s.last.Load()
	anchor := view.AuditAnchor()
	head := view.AuditHead()
	n := view.Meta().GetRestore().GetNumber()
	if n > s.restores && last.Seq > 0 {
		lines = append(lines, audit.Line{Gap: &audit.Gap{
			First: anchor.Seq + 1, Last: anchor.Seq, Anchor: anchor.Hash,
			Reason: fmt.Sprintf("history replaced by restore %d: "+
				"earlier records up to %d are not part of it; all available records follow",
				n, last.Seq),
		}})
		return appendRecords(view, lines, anchor.Seq+1)
	}
	if head.Seq < last.Seq || n < s.restores {
		// This node is still replaying records that it had applied before its restart.
		return nil, false
	}
	from := last.Seq + 1
	if g := gapAfter(view, last, anchor); g != nil {
		lines = append(lines, audit.Line{Gap: g})
		from = g.Last + 1
	}
	return appendRecords(view, lines, from)
}

// appendRecords appends records to lines, starting at the sequence number from, until the batch is
// full. It reports whether there are more.
func appendRecords(view *fsm.View, lines []audit.Line, from uint64) (_ []audit.Line, more bool) {
	for r := range view.AuditRecords(from) {
		if len(lines) >= batchRecords {
			return lines, true
		}
		lines = append(lines, audit.Line{Record: &r})
	}
	return lines, false
}

// gapAfter returns the gap to write after the file's last line, or nil if there is none. There is a
// gap if the cluster dropped records before they were written to the file, or if the audit history
// was replaced.
func gapAfter(view *fsm.View, last, anchor audit.Head) *audit.Gap {
	if anchor.Seq > last.Seq {
		return &audit.Gap{
			First:  last.Seq + 1,
			Last:   anchor.Seq,
			Anchor: anchor.Hash,
			Reason: "records were dropped before they could be written to this file",
		}
	}
	current := anchor
	if a := view.AuditBy(last.Seq); a != nil {
		current = audit.Head{Seq: last.Seq, Hash: a.GetHash()}
	}
	hasBothHashes := current.Seq == last.Seq && len(current.Hash) > 0 && len(last.Hash) > 0
	if hasBothHashes && current.Hash.String() != last.Hash.String() {
		return &audit.Gap{
			First: anchor.Seq + 1, Last: anchor.Seq, Anchor: anchor.Hash,
			Reason: fmt.Sprintf("history replaced: record %d was %s and is now %s; all available records follow",
				last.Seq, last.Hash, current.Hash),
		}
	}
	return nil
}

// recordWritten updates the position, the metrics and the state file after a batch was written.
func (s *Shipper) recordWritten(view *fsm.View, batch []audit.Line) error {
	s.restores = max(s.restores, view.Meta().GetRestore().GetNumber())
	last := headOf(batch[len(batch)-1])
	s.last.Store(&last)
	for _, l := range batch {
		if l.Gap != nil {
			s.log.Warn("gap in audit file", "first", l.Gap.First, "last", l.Gap.Last, "reason", l.Gap.Reason)
			s.metrics.missed.Add(float64(l.Gap.Last + 1 - l.Gap.First))
			continue
		}
		s.metrics.written.Inc()
	}
	if s.cfg.FolderLost != nil {
		if err := s.cfg.FolderLost(); err != nil {
			return err
		}
	}
	return writeState(s.cfg.StateFile, last, s.restores)
}

func headOf(l audit.Line) audit.Head {
	if l.Gap != nil {
		return audit.Head{Seq: l.Gap.Last, Hash: l.Gap.Anchor}
	}
	return audit.Head{Seq: l.Record.Seq, Hash: l.Record.Hash}
}

// logFailure logs when writing begins to fail and when it works again.
func (s *Shipper) logFailure(err error) {
	if err == nil {
		if s.failure.Swap(nil) != nil {
			s.log.Info("audit file writable again", "file", s.cfg.Path)
		}
		return
	}
	s.metrics.errors.Inc()
	text := err.Error()
	if s.failure.Swap(&text) == nil {
		s.log.Error(
			"cannot write audit file: unwritten records are lost if the cluster drops them before writing resumes",
			"file", s.cfg.Path, "error", err,
		)
	}
}

// Check returns an informational readiness check. A problem with the file does not make the node
// unready.
func (s *Shipper) Check() node.Check {
	c := node.Check{Name: "audit-file", OK: true, Detail: fmt.Sprintf("written up to record %d", s.last.Load().Seq)}
	if head := s.cfg.View().AuditHead().Seq; head < s.last.Load().Seq {
		c.Detail += fmt.Sprintf("; this node has applied records up to %d", head)
	}
	if t := s.failure.Load(); t != nil {
		c.Detail = fmt.Sprintf("not written since record %d: %s", s.last.Load().Seq, *t)
		c.OK = false
	}
	return c
}

// Lag returns the number of applied records that are not in the file.
func (s *Shipper) Lag() uint64 {
	head := s.cfg.View().AuditHead().Seq
	last := s.last.Load().Seq
	return max(head, last) - last
}
