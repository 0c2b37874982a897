package auditverify

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/textfile"
)

// File is an audit file.
type File struct {
	Name string
	io.Reader
}

// text returns the file's content in UTF-8. It converts the encoding only if the file has a
// byte-order mark. Other files are read as they are, because a node's audit file can end in the
// middle of a character.
func (f File) text() io.Reader {
	r := bufio.NewReader(f)
	if start, _ := r.Peek(4); textfile.HasMark(start) {
		return textfile.NewReader(r)
	}
	return r
}

// Shipped is the verified content of audit files, which are the records that nodes have shipped out
// of the cluster.
type Shipped struct {
	// history has the records of the current audit log. The field replaced has the earlier logs,
	// which restores discarded.
	history
	replaced []replacedHistory
	files    int
	records  int
	// repeated counts the lines that only repeat an earlier line.
	repeated int
	gaps     []audit.Gap
	notes    []string
	// unseen lists the record hashes that the caller of ReadFiles had saved earlier and that were
	// not found in the files.
	unseen []audit.Head
}

// fileReader verifies audit files line by line, and collects their content in a [Shipped].
type fileReader struct {
	*Shipped
	// name is the name of the file that is being read.
	name  string
	chain *audit.Chain
	// begun is true once a record of the current history has been read.
	begun bool
	// beginsRun is true if the next record begins a new run, which is a sequence of records without
	// a gap.
	beginsRun  bool
	savedHeads []audit.Head
}

// ReadFiles verifies audit files, which must be ordered from oldest to newest. The argument
// savedHeads lists sequence numbers and hashes of records, saved earlier in order to detect a
// rewritten log. If the files contain such a record, its hash must match.
//
// Records that are missing between two files are reported as a gap. Within a file, a gap is
// accepted only if a line of the file declares the gap. Sequence numbers may start over only if a
// later record shows that a backup was restored. Exact repetitions are skipped, because a node
// repeats records on standard output after a crash. An empty file is an error.
//
// The error is an [audit.BrokenError], or wraps [ErrDifferent], [ErrIncomplete], [audit.ErrLine] or
// a read error.
func ReadFiles(files []File, savedHeads []audit.Head) (*Shipped, error) {
	r := &fileReader{
		Shipped:    &Shipped{files: len(files)},
		chain:      audit.NewChain(audit.Head{}),
		beginsRun:  true,
		savedHeads: slices.Clone(savedHeads),
	}
	for _, f := range files {
		if err := r.readFile(f); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	r.unseen = r.savedHeads
	if r.repeated > 0 {
		r.addNote("%s skipped: exact repetitions", format.Plural(r.repeated, "line"))
	}
	if r.hasFiles() && r.records == 0 {
		return nil, fmt.Errorf("%w: no records", ErrIncomplete)
	}
	if err := r.checkReplaced(); err != nil {
		return nil, err
	}
	for _, h := range r.unseen {
		if _, found := r.hashOf(h.Seq); found {
			return nil, fmt.Errorf("%w: the saved record %s has a different hash in the files", ErrDifferent, h)
		}
	}
	return r.Shipped, nil
}

func (r *fileReader) readFile(f File) error {
	r.name = f.Name
	firstLine := true
	for line, err := range audit.ReadLines(f.text()) {
		switch {
		case errors.Is(err, audit.ErrTorn):
			if firstLine {
				return fmt.Errorf("%w: no complete line: %w", ErrIncomplete, err)
			}
			r.addNote("%s: %v; the line is ignored", f.Name, err)
			return nil
		case err != nil:
			return err
		case r.isRepetition(line, firstLine):
			r.repeated++
		case line.Gap != nil:
			err = r.readGap(*line.Gap, firstLine)
		default:
			err = r.readRecord(*line.Record, firstLine)
		}
		if err != nil {
			return err
		}
		firstLine = false
	}
	if firstLine {
		return fmt.Errorf("%w: the file is empty: it was truncated or just rotated (if it was rotated, omit it)",
			ErrIncomplete)
	}
	return nil
}

// isRepetition reports whether the line says exactly what an earlier line has said.
func (r *fileReader) isRepetition(line audit.Line, firstLine bool) bool {
	if g := line.Gap; g != nil {
		isSame := func(earlier audit.Gap) bool { return reflect.DeepEqual(earlier, *g) }
		return g.Last <= r.chain.Head().Seq && slices.ContainsFunc(r.gaps, isSame)
	}
	rec := *line.Record
	if firstLine && rec.Seq == 1 {
		// A new node's file can begin alike, and go on with another history.
		return false
	}
	if r.hasExactly(rec) {
		return true
	}
	// A repetition can reach back across a restore. But the restored log has the backup's records
	// too, where they continue the chain.
	n := len(r.replaced)
	if n == 0 || firstLine || !r.replaced[n-1].hasExactly(rec) {
		return false
	}
	head := r.chain.Head()
	continuesChain := rec.Seq == head.Seq+1 && (len(head.Hash) == 0 || follows(rec, head.Hash))
	return !continuesChain
}

func (r *fileReader) addNote(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// readGap handles a line that declares missing records, and continues the hash chain after them.
func (r *fileReader) readGap(g audit.Gap, firstLine bool) error {
	if r.begun && g.First > g.Last {
		r.replaceHistory(fmt.Errorf("%w: after record %d: %s", ErrDifferent, r.chain.Head().Seq, g.Reason))
	}
	if want := r.chain.Head().Seq + 1; r.begun && g.First != want && (!firstLine || g.First < want) {
		broken := &audit.BrokenError{
			Seq: want,
			Why: fmt.Sprintf("expected this record, but found a gap that starts at record %d", g.First),
		}
		if !firstLine || g.First != 1 {
			return broken
		}
		r.replaceHistory(broken)
	}
	if g.First <= g.Last {
		r.gaps = append(r.gaps, g)
	}
	r.setStartOnce(g.First)
	r.beginRun(audit.Head{Seq: g.Last, Hash: g.Anchor})
	return nil
}

func (r *fileReader) readRecord(rec audit.Record, firstLine bool) error {
	want := r.chain.Head().Seq + 1
	switch {
	case r.start == 0 && rec.Seq > 1:
		// The files begin after the cluster's first record.
		r.beginRun(audit.Head{Seq: rec.Seq - 1})
	case firstLine && r.begun && rec.Seq == 1:
		// The sequence numbers start over because a new node wrote this file, so begin a new
		// history.
		r.replaceHistory(&audit.BrokenError{Seq: want, Why: "found record 1 instead"})
	case firstLine && rec.Seq > want:
		r.gaps = append(r.gaps, audit.Gap{First: want, Last: rec.Seq - 1, Reason: "no file has these records"})
		r.beginRun(audit.Head{Seq: rec.Seq - 1})
	}
	if err := r.chain.Next(rec); err != nil {
		return err
	}
	r.setStartOnce(rec.Seq)
	r.add(rec, r.beginsRun)
	r.savedHeads = slices.DeleteFunc(r.savedHeads, func(h audit.Head) bool {
		return h.Seq == rec.Seq && bytes.Equal(h.Hash, rec.Hash)
	})
	r.begun = true
	r.beginsRun = false
	r.records++
	return nil
}

// replaceHistory sets the current history aside and begins a new one. It is called when the
// sequence numbers start over.
func (r *fileReader) replaceHistory(unexplained error) {
	r.addNote("%s: the log starts over after record %d, so the earlier records are not compared with the cluster",
		r.name, r.end())
	r.replaced = append(r.replaced, replacedHistory{r.history, fmt.Errorf("%s: %w", r.name, unexplained)})
	r.history = history{}
	r.begun = false
	r.beginRun(audit.Head{})
}

// setStartOnce sets the first sequence number of the history, unless it is already set.
func (r *fileReader) setStartOnce(seq uint64) {
	if r.start == 0 {
		r.start = seq
	}
}

// beginRun starts a new run of consecutive records, whose hash chain continues from anchor.
func (r *fileReader) beginRun(anchor audit.Head) {
	r.chain = audit.NewChain(anchor)
	r.beginsRun = true
}

// Report returns the result of verifying the files without a cluster. The report is valid even if
// the error is not nil. Errors wrap [ErrDifferent] or [ErrIncomplete].
func (s *Shipped) Report(b Bounds) (*Report, error) {
	r := &Report{Records: -1}
	s.fillReport(r)
	if len(s.replaced) > 0 {
		s.replaced[0].reportMissingStart(r, 1)
	} else {
		s.reportMissingStart(r, 1)
	}
	for _, restored := range s.restores {
		r.Notes = append(r.Notes, restored.String())
	}
	if len(s.runs) > 0 {
		r.Head = s.lastRun().last
		r.Notes = append(r.Notes,
			fmt.Sprintf("not compared with a cluster: records after %d may be missing", r.Head.Seq))
	}
	s.reportDiscarded(r, nil)
	r.setComplete(s.completeFrom(), s, s.restores)
	var errs []error
	for _, h := range s.unseen {
		if h.Seq > s.end() {
			errs = append(errs,
				fmt.Errorf("%w: the file ends at record %d, but record %d was saved: the file was truncated",
					ErrIncomplete, s.end(), h.Seq))
			continue
		}
		errs = append(errs, fmt.Errorf("%w: no file contains the saved record %d", ErrIncomplete, h.Seq))
	}
	return r, errors.Join(append(errs, r.checkGaps(b))...)
}

func (s *Shipped) fillReport(r *Report) {
	if len(s.runs) > 0 {
		r.FileLast = s.end()
		r.FileFirst = s.runs[0].first.Seq
	}
	r.FileRecords = s.records
	r.Gaps = append([]audit.Gap{}, s.gaps...)
	r.Notes = append([]string{}, s.notes...)
}
