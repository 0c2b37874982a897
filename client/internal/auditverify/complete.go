package auditverify

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/fsm/audit"
)

// ErrIncomplete is wrapped if records are missing from the files, but the records that are present
// are unchanged.
var ErrIncomplete = errors.New("the audit files are incomplete")

// shippingGracePeriod is the grace period for a new record to appear in the audit files. Nodes
// write a record within a second. The rest of the period allows for clock skew.
const shippingGracePeriod = 5 * time.Second

// Bounds say which records may be missing from the audit files.
type Bounds struct {
	// Newest is the cluster's newest record before the files were read, as returned by [Newest]. If
	// it is the zero value, the end of the files is not checked.
	Newest audit.Head
	// Asked is the time at which Newest was requested. Records that were at most 5 s old at that
	// time may be missing from the files.
	Asked time.Time
	// MaxLag is how many records the files may lag behind Newest, however old those records are.
	MaxLag uint64
	// AllowGaps allows records to be missing at the beginning or in the middle of the files.
	AllowGaps bool
}

// Newest returns the cluster's newest record. Call it before reading the audit files. The files
// should then contain every record up to the returned one.
func Newest(ctx context.Context, source Source) (audit.Head, error) {
	page, err := source.AuditPage(ctx, client.AuditFilter{}, math.MaxInt64)
	if err != nil {
		return audit.Head{}, fmt.Errorf("newest audit record: %w", err)
	}
	return client.AuditHead(page.Head)
}

func (s *Shipped) hasFiles() bool { return s.files > 0 }

// reportMissingStart adds a gap to the report if records are missing at the start of the audit
// files. The argument oldest is the sequence number of the first record that the files should
// contain.
func (h *history) reportMissingStart(r *Report, oldest uint64) {
	if h.start > oldest {
		r.Gaps = append([]audit.Gap{{First: oldest, Last: h.start - 1, Reason: "the first file begins after them"}},
			r.Gaps...)
	}
}

// checkGaps returns an error for gaps that are not allowed.
func (r *Report) checkGaps(b Bounds) error {
	if len(r.Gaps) == 0 || b.AllowGaps {
		return nil
	}
	g := r.Gaps[0]
	err := fmt.Errorf("%w: records %d to %d are missing: %s", ErrIncomplete, g.First, g.Last, g.Reason)
	if n := len(r.Gaps) - 1; n > 0 {
		err = fmt.Errorf("%w (and %d more gaps)", err, n)
	}
	return err
}

// checkLag returns an error if the files end too early. The argument next is the cluster's first
// record after the end of the files, or the zero record if there is none.
func (s *Shipped) checkLag(r *Report, next audit.Record, b Bounds) error {
	end := s.end()
	if !s.hasFiles() || end >= b.Newest.Seq {
		return nil
	}
	switch behind := b.Newest.Seq - end; {
	case behind <= b.MaxLag:
		r.Notes = append(r.Notes, fmt.Sprintf(
			"the files lack the newest %d records, up to %d, which is within the allowed lag",
			behind, b.Newest.Seq))
	case next.Seq == end+1 && b.Asked.Sub(time.UnixMilli(next.WallMs)).Abs() <= shippingGracePeriod:
		r.Notes = append(r.Notes, fmt.Sprintf("records %d to %d are not in the files yet: they are newer than %s",
			end+1, b.Newest.Seq, shippingGracePeriod))
	default:
		return fmt.Errorf("%w: the file ends at record %d, but the cluster's newest is %d: "+
			"the file was truncated, or its node is stopped",
			ErrIncomplete, end, b.Newest.Seq)
	}
	return nil
}

// completeFrom returns the oldest record from which the files have no gap up to their end. It looks
// back beyond a restore, because the files can begin before the backup's oldest record.
func (s *Shipped) completeFrom() (from audit.Record) {
	if len(s.runs) == 0 {
		return from
	}
	from = s.lastRun().first
	for i := range slices.Backward(s.replaced) {
		if old := &s.replaced[i]; old.has(audit.Head{Seq: from.Seq, Hash: from.Hash}) {
			from = old.runOf(from.Seq).first
		}
	}
	return from
}

// completeFrom returns the cluster's oldest record, or an older one of files that reach up to it.
func (v *clusterVerifier) completeFrom(s *Shipped) audit.Record {
	ofFiles := s.completeFrom()
	if ofFiles.Seq > 0 && ofFiles.Seq < v.oldest.Seq && s.end()+1 >= v.oldest.Seq {
		return ofFiles
	}
	return v.oldest
}

// setComplete says from when on no record is missing. That is the record from, or a later restore
// that has lost records.
func (r *Report) setComplete(from audit.Record, s *Shipped, restores []restore) {
	for _, restored := range restores {
		if restored.Seq > from.Seq && (!restored.sameCluster || len(s.lostBy(restored)) > 0) {
			from = restored.Record
		}
	}
	if from.Seq > 0 {
		r.CompleteFrom = from.Seq
		r.CompleteSince = time.UnixMilli(from.WallMs).UTC()
	}
}
