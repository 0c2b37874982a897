package auditverify

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/fsm/audit"
)

// Source provides a cluster's audit records. [client.Client] implements it.
type Source interface {
	// AuditPage returns a page of matching records, beginning at the sequence number from.
	AuditPage(ctx context.Context, f client.AuditFilter, from int64) (wire.AuditPage, error)
}

// clusterVerifier verifies the cluster's audit log page by page, and compares it with the files.
type clusterVerifier struct {
	*Report
	chain *audit.Chain
	// runStarts holds the first record of each run (a sequence of records without a gap) in the
	// audit files, by sequence number.
	runStarts map[uint64]audit.Record
	runEnds   []audit.Head
	fileEnd   uint64
	// next is the cluster's record that directly follows the last record in the audit files.
	next audit.Record
	// oldest is the first of the cluster's records that were read without a gap.
	oldest   audit.Record
	restores []restore
}

// Cluster verifies the audit log that a cluster stores, and compares it with the audit files in s.
// The user may have saved heads ([audit.Head]), which are the sequence numbers and hashes of
// earlier records. Saved heads that were not found in the files are checked against the cluster's
// log.
//
// The error is an [audit.BrokenError], wraps [ErrDifferent], [ErrIncomplete] or [ErrAgedOut], or
// comes from a failed request. If all records were read, the report is returned even with an error.
func Cluster(ctx context.Context, source Source, s *Shipped, b Bounds) (*Report, error) {
	v := &clusterVerifier{Report: &Report{}, runStarts: make(map[uint64]audit.Record), fileEnd: s.end()}
	s.fillReport(v.Report)
	for _, run := range s.runs {
		v.runStarts[run.first.Seq] = run.first
		v.runEnds = append(v.runEnds, run.last)
	}
	report, err := v.verify(ctx, source, s, b)
	heads := v.unmatched(err)
	if len(heads) > 0 {
		err = explainByRestore(ctx, source, heads, err)
	}
	return report, err
}

// unmatched identifies the records that made the verification fail with err, because the cluster's
// audit log lacks them or has a different hash for them. The log is expected to contain the records
// whose hashes the user saved, and the last record of each gapless sequence in the audit files.
func (v *clusterVerifier) unmatched(err error) []audit.Head {
	if broken, ok := errors.AsType[*audit.BrokenError](err); ok {
		return slices.DeleteFunc(v.chain.Unseen(), func(h audit.Head) bool { return h.Seq != broken.Seq })
	}
	if errors.Is(err, ErrDifferent) {
		return v.chain.Unseen()
	}
	return nil
}

func (v *clusterVerifier) verify(ctx context.Context, source Source, s *Shipped, b Bounds) (*Report, error) {
	for from, more := int64(0), true; more; {
		page, err := source.AuditPage(ctx, client.AuditFilter{}, from)
		if err != nil {
			return nil, fmt.Errorf("read audit records: %w", err)
		}
		if err := v.verifyPage(page, s.unseen); err != nil {
			return nil, err
		}
		from = page.NextFrom
		more = page.NextFrom != 0
	}
	s.reportMissingStart(v.Report, v.Anchor.Seq+1)
	s.reportDiscarded(v.Report, v.restores)
	v.setComplete(v.completeFrom(s), s, slices.Concat(s.restores, v.restores))
	return v.Report, errors.Join(v.checkMissingRecords(s), s.checkLag(v.Report, v.next, b), v.checkGaps(b))
}

// verifyPage verifies one page. The page must continue the previous one, unless the cluster has
// deleted records in the meantime.
func (v *clusterVerifier) verifyPage(page wire.AuditPage, savedHeads []audit.Head) error {
	anchor, err := client.AuditHead(page.Anchor)
	if err != nil {
		return err
	}
	if v.chain == nil {
		v.chain = audit.NewChain(anchor)
		v.Anchor = anchor
		v.chain.Expect(savedHeads...)
		v.chain.Expect(v.runEnds...)
		if anchor.Seq > 0 && len(anchor.Hash) == 0 {
			v.Notes = append(v.Notes,
				fmt.Sprintf("record %d cannot be verified: the hash before it is unknown", anchor.Seq+1))
		}
	}
	if anchor.Seq > v.chain.Head().Seq || v.Records == 0 {
		if v.Records > 0 {
			v.Notes = append(v.Notes, fmt.Sprintf("the cluster deleted records %d to %d during the verification",
				v.chain.Head().Seq+1, anchor.Seq))
		}
		if err := v.chain.Skip(anchor); err != nil {
			return err
		}
		v.oldest = audit.Record{}
	}
	for _, each := range page.Records {
		if err := v.verifyRecord(each); err != nil {
			return err
		}
	}
	if page.NextFrom == 0 {
		return v.verifyHead(page)
	}
	return nil
}

func (v *clusterVerifier) verifyRecord(each wire.AuditRecord) error {
	r, err := client.AuditRecord(each)
	if err != nil {
		return err
	}
	if err := v.chain.Next(r); err != nil {
		return err
	}
	if first, shipped := v.runStarts[r.Seq]; shipped && !reflect.DeepEqual(first, r) {
		return fmt.Errorf("%w: record %d differs between the cluster and the file", ErrDifferent, r.Seq)
	}
	if r.Seq == v.fileEnd+1 {
		v.next = r
	}
	if restored, ok := restoreOf(r); ok {
		v.Notes = append(v.Notes, restored.String())
		v.restores = append(v.restores, restored)
	}
	if v.oldest.Seq == 0 {
		v.oldest = r
	}
	v.Records++
	return nil
}

// verifyHead compares the last record with the cluster's head.
func (v *clusterVerifier) verifyHead(page wire.AuditPage) error {
	head, err := client.AuditHead(page.Head)
	if err != nil {
		return err
	}
	v.Head = v.chain.Head()
	if head.String() != v.Head.String() {
		return &audit.BrokenError{
			Seq: v.Head.Seq,
			Why: fmt.Sprintf("the record does not match the cluster's head %s", head),
		}
	}
	return nil
}

// checkMissingRecords reports the records that were expected in the cluster's audit log but not
// found there. Each one results in an error or a note.
func (v *clusterVerifier) checkMissingRecords(s *Shipped) error {
	var errs []error
	for _, h := range v.chain.Unseen() {
		switch {
		case h.Seq > v.Head.Seq:
			errs = append(errs, fmt.Errorf("%w: record %d existed, but the newest one is %d: the log was truncated",
				ErrDifferent, h.Seq, v.Head.Seq))
		case containsHead(s.unseen, h):
			errs = append(errs, fmt.Errorf("%w: the cluster no longer keeps the saved record %d: "+
				"give the files that contain it (--file), or a newer head", ErrAgedOut, h.Seq))
		default:
			v.Notes = append(v.Notes, fmt.Sprintf(
				"the cluster no longer keeps the records up to %d, so they were verified only within the files",
				h.Seq))
		}
	}
	return errors.Join(errs...)
}

func containsHead(list []audit.Head, h audit.Head) bool {
	for _, each := range list {
		if each.String() == h.String() {
			return true
		}
	}
	return false
}
