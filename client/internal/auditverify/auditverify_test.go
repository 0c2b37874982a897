package auditverify

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// source returns pages of a fake log, and can change it between them.
type source struct {
	*clienttest.AuditLog
	after func(page int)
	pages int
}

func (s *source) AuditPage(_ context.Context, _ client.AuditFilter, from int64) (wire.AuditPage, error) {
	page := s.Page("", "", "", from)
	s.pages++
	if s.after != nil {
		s.after(s.pages)
	}
	return page, nil
}

func check(t *testing.T, l *clienttest.AuditLog, savedHeads []audit.Head, files ...[]byte) (*Report, error) {
	t.Helper()
	s, err := read(files, savedHeads)
	if err != nil {
		return nil, err
	}
	return Cluster(t.Context(), &source{AuditLog: l}, s, lenient)
}

// lenient accepts missing records, so that only changes are errors.
var lenient = Bounds{AllowGaps: true, MaxLag: 1000}

func read(files [][]byte, savedHeads []audit.Head) (*Shipped, error) {
	var list []File
	for _, text := range files {
		list = append(list, File{Name: "file", Reader: bytes.NewReader(text)})
	}
	return ReadFiles(list, savedHeads)
}

func headOf(r audit.Record) audit.Head { return audit.Head{Seq: r.Seq, Hash: r.Hash} }

func gapLine(t *testing.T, g audit.Gap) []byte {
	t.Helper()
	text, err := audit.Line{Gap: &g}.Encode()
	require.NoError(t, err)
	return text
}

// lines returns the lines from one to another, both included and counted from 1.
func lines(text []byte, from, to int) []byte {
	return slices.Concat(bytes.SplitAfter(text, []byte("\n"))[from-1 : to]...)
}

func TestValidLogInPages(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(10)
	early := l.Head()
	l.Add(10)
	l.Drop(5)
	l.PageSize = 4
	r, err := check(t, l, []audit.Head{early, headOf(l.Records[7]), l.Anchor})
	require.NoError(t, err)
	require.Equal(t, &Report{
		Records: 15, Anchor: l.Anchor, Head: l.Head(), Gaps: []audit.Gap{}, Notes: []string{},
		CompleteFrom: 6, CompleteSince: time.UnixMilli(l.Records[0].WallMs).UTC(),
	}, r)
	empty, err := check(t, &clienttest.AuditLog{}, nil)
	require.NoError(t, err)
	require.Zero(t, empty.Head)
}

// Records are added, and old ones deleted, between pages.
func TestLogChangesDuringVerification(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(10)
	l.PageSize = 4
	s := &source{AuditLog: l}
	s.after = func(page int) {
		if page == 1 {
			l.Add(3)
			l.Drop(6)
		}
	}
	r, err := Cluster(t.Context(), s, &Shipped{}, Bounds{})
	require.NoError(t, err)
	require.Equal(t, 11, r.Records)
	require.Equal(t, []string{"the cluster deleted records 5 to 6 during the verification"}, r.Notes)
}

// The log of a cluster, a saved head or a file is changed.
func TestManipulationIsDetected(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change    func(l *clienttest.AuditLog)
		wantError string
	}{
		"a field": {func(l *clienttest.AuditLog) { l.Records[3].Detail = "" }, "broken at record 4: its hash"},
		"a hash": {
			func(l *clienttest.AuditLog) { l.Records[3].Hash = l.Records[2].Hash }, "broken at record 4: its hash",
		},
		"dropped": {func(l *clienttest.AuditLog) {
			l.Records = slices.Delete(l.Records, 3, 4)
		}, "broken at record 4: found record 5"},
		"anchor": {func(l *clienttest.AuditLog) { l.Anchor.Hash = l.Records[0].Hash }, "broken at record 1"},
		"rewritten": {
			func(l *clienttest.AuditLog) { l.Records[3].Detail = ""; l.Chain(3) }, "history was rewritten",
		},
		"cut back":      {func(l *clienttest.AuditLog) { l.Records = l.Records[:5] }, "the log was truncated"},
		"newer version": {func(l *clienttest.AuditLog) { l.Records[3].Version = 9 }, "upgrade the program"},
		"wrong numbers": {func(l *clienttest.AuditLog) { l.Records[0].Seq = 0 }, "invalid number"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := clienttest.NewAuditLog(10)
			savedHeads := l.Head()
			test.change(l)
			_, err := check(t, l, []audit.Head{savedHeads})
			require.ErrorContains(t, err, test.wantError)
			var broken *audit.BrokenError
			require.True(t, errors.As(err, &broken) || errors.Is(err, ErrDifferent) || errors.Is(err, client.ErrAnswer))
		})
	}
}

func TestFilesMatchCluster(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(20)
	text := l.Lines()
	heads := []audit.Head{headOf(l.Records[1]), headOf(l.Records[17])}
	l.Drop(5)
	for name, test := range map[string]struct {
		files   [][]byte
		records int
		gaps    []audit.Gap
		notes   int
	}{
		"whole":   {[][]byte{text}, 20, []audit.Gap{}, 0},
		"rotated": {[][]byte{lines(text, 1, 7), lines(text, 8, 20)}, 20, []audit.Gap{}, 0},
		"between files": {
			[][]byte{lines(text, 1, 7), lines(text, 10, 20)},
			18,
			[]audit.Gap{{First: 8, Last: 9, Reason: "no file has these records"}},
			0,
		},
		"said": {
			[][]byte{slices.Concat(lines(text, 1, 7),
				gapLine(t, audit.Gap{First: 8, Last: 9, Reason: "x"}), lines(text, 10, 20))},
			18,
			[]audit.Gap{{First: 8, Last: 9, Reason: "x"}},
			0,
		},
		"being written":    {[][]byte{text[:len(text)-9]}, 19, []audit.Gap{}, 1},
		"older than all":   {[][]byte{lines(text, 1, 3)}, 3, []audit.Gap{}, 1},
		"up to the anchor": {[][]byte{lines(text, 1, 5)}, 5, []audit.Gap{}, 0},
		"begins in the middle": {
			[][]byte{lines(text, 8, 20)},
			13,
			[]audit.Gap{{First: 6, Last: 7, Reason: "the first file begins after them"}},
			0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			savedHeads := heads[1:]
			if name == "whole" {
				savedHeads = heads // the cluster has dropped the first one, the file has it
			}
			r, err := check(t, l, savedHeads, test.files...)
			require.NoError(t, err)
			require.Equal(t, test.records, r.FileRecords)
			require.Equal(t, test.gaps, r.Gaps)
			require.Len(t, r.Notes, test.notes, "%v", r.Notes)
			require.Equal(t, l.Head(), r.Head)
		})
	}
}

func TestManipulatedFilesAreDetected(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(12)
	text := l.Lines()
	other := clienttest.NewAuditLog(12)
	other.Records[8].Detail = "nothing"
	other.Chain(8)
	first := clienttest.NewAuditLog(12)
	// The changed record is the first of its file, so the file has no earlier hash that covers it.
	first.Records[4].Detail = "nothing"
	for name, test := range map[string]struct {
		file      []byte
		wantError string
	}{
		"a byte": {bytes.Replace(text, []byte(`"r-7"`), []byte(`"r-8"`), 1), "broken at record 7"},
		"a line": {slices.Concat(lines(text, 1, 4), lines(text, 6, 12)), "broken at record 5"},
		"swapped": {
			slices.Concat(lines(text, 1, 4), lines(text, 6, 6), lines(text, 5, 5), lines(text, 7, 12)),
			"broken at record 5",
		},
		"twice, but otherwise": {slices.Concat(lines(text, 1, 9), lines(other.Lines(), 9, 12)), "broken at record 10"},
		"no record":            {slices.Concat(lines(text, 1, 4), []byte("{}\n")), "line 5"},
		"another gap": {
			slices.Concat(lines(text, 1, 4), gapLine(t, audit.Gap{First: 6, Last: 7}), lines(text, 8, 12)),
			"a gap that starts at record 6",
		},
		"history": {
			slices.Concat(other.Lines(), gapLine(t, audit.Gap{First: 1, Last: 0, Reason: "another one"}), text),
			"another one",
		},
		"rewritten": {other.Lines(), "history was rewritten"},
		"its first": {lines(first.Lines(), 5, 12), "record 5 differs between the cluster and the file"},
		"more than is": {
			slices.Concat(text, func() []byte { l := clienttest.NewAuditLog(13); return lines(l.Lines(), 13, 13) }()),
			"the log was truncated",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := check(t, l, nil, test.file)
			require.ErrorContains(t, err, test.wantError)
		})
	}
}

func TestFilesAreVerifiedWithoutACluster(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(6)
	s, err := read([][]byte{l.Lines()}, []audit.Head{headOf(l.Records[2])})
	require.NoError(t, err)
	r, err := s.Report(Bounds{})
	require.NoError(t, err)
	require.Equal(t, &Report{
		Records: -1, Head: l.Head(), FileRecords: 6, FileFirst: 1, FileLast: 6, Gaps: []audit.Gap{},
		CompleteFrom: 1, CompleteSince: time.UnixMilli(l.Records[0].WallMs).UTC(),
		Notes: []string{"not compared with a cluster: records after 6 may be missing"},
	}, r)
	_, err = read([][]byte{l.Lines()}, []audit.Head{{Seq: 3, Hash: l.Head().Hash}})
	require.ErrorIs(t, err, ErrDifferent)
	s, err = read([][]byte{l.Lines()}, []audit.Head{{Seq: 9, Hash: l.Head().Hash}})
	require.NoError(t, err)
	_, err = s.Report(Bounds{})
	require.ErrorContains(t, err, "the file ends at record 6, but record 9 was saved: the file was truncated")
}

func TestFileEncodings(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(3)
	var text []byte
	for _, record := range l.Records {
		var err error
		text, err = audit.Line{Record: &record}.Append(text)
		require.NoError(t, err)
	}
	forms := texttest.Forms(t, string(text))
	delete(forms, "CR")
	forms["torn within a character"] = string(text) + "{\"detail\":\"\xc3"
	for name, saved := range forms {
		r, err := check(t, l, nil, []byte(saved))
		require.NoError(t, err, name)
		require.Equal(t, 3, r.FileRecords, name)
	}
}
