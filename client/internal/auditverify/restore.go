package auditverify

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/fsm/audit"
)

// restore is the record of a restore.
type restore struct {
	audit.Record
	number uint64
	// backup is the last record of the backup, and replaced is the last record of the audit log
	// that the restore replaced.
	backup      audit.Head
	replaced    audit.Head
	sameCluster bool
}

func restoreOf(r audit.Record) (_ restore, ok bool) {
	if r.Action != audit.ActionRestore {
		return restore{}, false
	}
	detail, ok := audit.ParseRestore(r.Detail) // It fails for a restore that was refused.
	return restore{r, detail.Number, detail.BackupHead, detail.ReplacedHead, detail.ReplacedCluster == r.Object}, ok
}

func (r restore) head() audit.Head { return audit.Head{Seq: r.Seq, Hash: r.Hash} }

func (r restore) String() string {
	return fmt.Sprintf("restore %d, by %s at %s, continues after record %d of its backup",
		r.number, r.Caller[audit.CallerName], time.UnixMilli(r.WallMs).UTC().Format(time.RFC3339), r.Seq-1)
}

// replacedHistory is a part of the audit files after which the sequence numbers start over,
// normally because of a restore.
type replacedHistory struct {
	history
	// unexplained is the error to report if no restore record explains why the history was
	// replaced.
	unexplained error
}

// checkReplaced checks that a restore from a backup explains each place in the audit files where
// the sequence numbers start over. These places divide the files into parts, called histories. The
// record of the restore need not be in the very next history: the backup may have been restored
// into a new, empty cluster, which first wrote a history of its own.
func (s *Shipped) checkReplaced() error {
	next := &s.history
	// The loop walks backward through the parts of the files. restored is the nearest part after
	// old that has the record of a restore, or the last part if there is none.
	restored := &s.history
	for i := range slices.Backward(s.replaced) {
		old := &s.replaced[i]
		if s.isWrittenAgain(i) {
			continue
		}
		if err := old.check(restored, next == restored); err != nil {
			return err
		}
		next = &old.history
		if len(old.restores) > 0 {
			restored = next
		}
	}
	return nil
}

// histories returns all parts of the files, the oldest first.
func (s *Shipped) histories() (list []*history) {
	for i := range s.replaced {
		list = append(list, &s.replaced[i].history)
	}
	return append(list, &s.history)
}

// isWrittenAgain reports whether a later history has the end of the i-th, so that no record was
// replaced. That happens when a node repeats its output after a crash, or has got a new disk.
func (s *Shipped) isWrittenAgain(i int) bool {
	end := s.replaced[i].lastRun().last
	return slices.ContainsFunc(s.histories()[i+1:], func(later *history) bool { return later.has(end) })
}

func (old *replacedHistory) check(later *history, adjacent bool) error {
	i := slices.IndexFunc(later.restores, func(r restore) bool { return !old.has(r.head()) })
	if i < 0 {
		return old.unexplained
	}
	r := later.restores[i]
	before := uint64(0)
	if n := len(old.restores); n > 0 {
		before = old.restores[n-1].number
	}
	if adjacent && r.sameCluster && r.number == before+1 && old.contradicts(r.replaced) {
		return fmt.Errorf("%w: restore %d replaced a history that ended at %s, but record %d in the files is different",
			ErrDifferent, r.number, r.replaced, r.replaced.Seq)
	}
	return nil
}

// explainByRestore adds a hint to the verification error cause if a restore from a backup may
// explain it. A restore discards the records that are newer than the backup, and the caller's saved
// hashes (heads) may refer to those records. The hint names the most recent such restore. The
// result is still an error, because otherwise a restore could remove records unnoticed.
func explainByRestore(ctx context.Context, source Source, heads []audit.Head, cause error) error {
	page, err := source.AuditPage(ctx, client.AuditFilter{Action: audit.ActionRestore}, 0)
	if err != nil {
		return cause
	}
	for _, each := range slices.Backward(page.Records) {
		record, err := client.AuditRecord(each)
		r, ok := restoreOf(record)
		if err == nil && ok && slices.ContainsFunc(heads, func(h audit.Head) bool { return h.Seq >= r.Seq }) {
			return fmt.Errorf("%w. The cluster reports that %s. To verify the records that the restore discarded, "+
				"give the audit files from before and after the restore with --file", cause, r)
		}
	}
	return cause
}
