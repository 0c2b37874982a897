package auditverify

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/fsm/audit"
)

// restoredLog is the log of cluster "c" after a backup with 5 records replaced another state. The
// runbook's test in cluster/test/scenarios has the files of real restores.
func restoredLog(number int, cluster string, replaced audit.Head) *clienttest.AuditLog {
	l := clienttest.NewAuditLog(9)
	r := &l.Records[5]
	r.Action = audit.ActionRestore
	r.Object = "c"
	r.Detail = fmt.Sprintf("restore %d of the backup of index 15, made at 1 ms; its audit log ended at %s; "+
		"cluster %s is given up at index 30, its audit log ended at %s",
		number, headOf(l.Records[4]), cluster, replaced)
	l.Chain(5)
	return l
}

// rewritten returns a valid chain that differs from record from+1 on.
func rewritten(l *clienttest.AuditLog, from int) *clienttest.AuditLog {
	other := &clienttest.AuditLog{Records: slices.Clone(l.Records)}
	other.Records[from].Detail = "other"
	other.Chain(from)
	return other
}

// fileOf is what a node writes that had these histories.
func fileOf(t *testing.T, logs ...*clienttest.AuditLog) []byte {
	t.Helper()
	var parts [][]byte
	for _, l := range logs {
		parts = append(parts, l.Lines())
	}
	return bytes.Join(parts, gapLine(t, audit.Gap{First: 1, Reason: "history replaced"}))
}

func TestFilesVerifyAcrossRestores(t *testing.T) {
	t.Parallel()
	old := clienttest.NewAuditLog(12)
	empty := rewritten(clienttest.NewAuditLog(3), 0)
	same := restoredLog(1, "c", old.Head())
	fresh := restoredLog(1, "new", empty.Head())
	twice := restoredLog(2, "c", same.Head())
	for name, test := range map[string]struct {
		cluster *clienttest.AuditLog
		files   [][]byte
	}{
		"same cluster":           {same, [][]byte{fileOf(t, old, same)}},
		"twice":                  {twice, [][]byte{fileOf(t, old, same, twice)}},
		"new disk afterwards":    {same, [][]byte{fileOf(t, old, same, same)}},
		"new cluster, same file": {fresh, [][]byte{fileOf(t, old, fresh)}},
		"new cluster, new file":  {fresh, [][]byte{old.Lines(), fileOf(t, empty, fresh)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			saved := []audit.Head{
				headOf(old.Records[2]), headOf(old.Records[7]), headOf(old.Records[10]), test.cluster.Head(),
			}
			s, err := read(test.files, saved)
			require.NoError(t, err)
			alone, err := s.Report(Bounds{})
			require.NoError(t, err)
			compared, err := Cluster(t.Context(), &source{AuditLog: test.cluster}, s,
				Bounds{Newest: test.cluster.Head()})
			require.NoError(t, err)
			for _, r := range []*Report{alone, compared} {
				require.Equal(t, test.cluster.Head(), r.Head)
				require.Equal(t, 1,
					strings.Count(strings.Join(r.Notes, "\n"), "continues after record 5 of its backup"), r.Notes)
			}
		})
	}
}

func TestRestoreHidesNoManipulation(t *testing.T) {
	t.Parallel()
	old := clienttest.NewAuditLog(12)
	now := restoredLog(1, "c", old.Head())
	for name, test := range map[string]struct {
		files     [][]byte
		saved     []audit.Head
		wantError string
	}{
		"discarded records rewritten": {
			[][]byte{fileOf(t, rewritten(old, 8), now)},
			nil,
			"record 12 in the files is different",
		},
		"no further restore": {
			[][]byte{fileOf(t, old, rewritten(now, 7), now)},
			nil,
			"after record 9: history replaced",
		},
		"restore only in the file": {
			[][]byte{fileOf(t, old, now, restoredLog(2, "c", now.Head()))},
			nil,
			"history was rewritten",
		},
		"another log in a new file": {[][]byte{rewritten(now, 7).Lines(), now.Lines()}, nil, "found record 1 instead"},
		"head of neither history": {
			[][]byte{fileOf(t, old, now)},
			[]audit.Head{headOf(rewritten(old, 6).Records[7])},
			"has a different hash in the files",
		},
		"discarded head, no file": {nil, []audit.Head{old.Head()}, "reports that restore 1, by ops"},
		"its number used again":   {nil, []audit.Head{headOf(old.Records[7])}, "reports that restore 1, by ops"},
		"only the old file":       {[][]byte{old.Lines()}, nil, "files from before and after the restore"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := check(t, now, test.saved, test.files...)
			require.ErrorContains(t, err, test.wantError)
		})
	}
	_, err := check(t, now, []audit.Head{headOf(rewritten(old, 1).Records[3])})
	require.ErrorContains(t, err, "history was rewritten")
	require.NotContains(t, err.Error(), "restore", "the backup has this record")
}

func TestDiscardedRecordsThatFilesLackAreAGap(t *testing.T) {
	t.Parallel()
	old := clienttest.NewAuditLog(12)
	empty := rewritten(clienttest.NewAuditLog(3), 0)
	now := restoredLog(1, "c", old.Head())
	twice := restoredLog(2, "c", now.Head())
	fresh := restoredLog(1, "new", empty.Head())
	replaced := gapLine(t, audit.Gap{First: 1, Reason: "history replaced"})
	around := func(before []byte, l *clienttest.AuditLog) []byte { return slices.Concat(before, replaced, l.Lines()) }
	for name, test := range map[string]struct {
		cluster *clienttest.AuditLog
		file    []byte
		want    string
	}{
		"last record":       {now, around(lines(old.Lines(), 1, 11), now), "records 12 to 12"},
		"all":               {now, around(lines(old.Lines(), 1, 5), now), "records 6 to 12"},
		"cut before backup": {now, around(lines(old.Lines(), 1, 2), now), "records 6 to 12"},
		"only the gap line": {now, around(nil, now), "records 6 to 12"},
		"no trace":          {now, now.Lines(), "records 6 to 12"},
		"first records":     {now, around(lines(old.Lines(), 9, 12), now), "records 6 to 8"},
		"middle records": {
			now, around(slices.Concat(lines(old.Lines(), 1, 6),
				gapLine(t, audit.Gap{First: 9, Last: 8}), lines(old.Lines(), 9, 12)), now),
			"records 6 to 8",
		},
		"file ends before the restore": {now, lines(old.Lines(), 1, 5), "records 6 to 12"},
		"a whole history":              {twice, fileOf(t, old, twice), "records 6 to 9"},
		"of another cluster":           {fresh, around(lines(empty.Lines(), 1, 2), fresh), "records 3 to 3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := read([][]byte{test.file}, nil)
			require.NoError(t, err)
			bounds := Bounds{Newest: test.cluster.Head(), MaxLag: 20}
			_, err = Cluster(t.Context(), &source{AuditLog: test.cluster}, s, bounds)
			require.ErrorIs(t, err, ErrIncomplete)
			require.ErrorContains(t, err, test.want+" are missing: restore")
			if bytes.Contains(test.file, []byte(audit.ActionRestore)) {
				_, err = s.Report(Bounds{})
				require.ErrorIs(t, err, ErrIncomplete)
			}
			r, err := check(t, test.cluster, nil, test.file)
			require.NoError(t, err, "gaps are allowed")
			require.EqualValues(t, 6, r.CompleteFrom, "the restore's record")
		})
	}
}

func TestOnlyExactRepetitionsAreAccepted(t *testing.T) {
	t.Parallel()
	old := clienttest.NewAuditLog(12)
	now := restoredLog(1, "c", old.Head())
	whole := fileOf(t, old, now)
	count := bytes.Count(whole, []byte("\n"))
	verify := func(files ...[]byte) error {
		s, err := read(files, nil)
		if err == nil {
			_, err = Cluster(t.Context(), &source{AuditLog: now}, s, Bounds{Newest: now.Head()})
		}
		return err
	}
	for crash := 1; crash <= count; crash++ {
		for again := 1; again <= crash; again++ {
			before := lines(whole, 1, crash)
			after := lines(whole, again, count)
			require.NoError(t, verify(slices.Concat(before, after)), "one file, lines %d to %d", again, crash)
			if spansRestore := again <= len(old.Records) && crash > len(old.Records); !spansRestore {
				require.NoError(t, verify(before, after), "two files, lines %d to %d", again, crash)
			}
		}
	}
	for _, i := range []int{0, 7} {
		changed := now.Records[i]
		changed.Detail = "other, with the same hash"
		line, err := audit.Line{Record: &changed}.Encode()
		require.NoError(t, err)
		require.Error(t, verify(slices.Concat(whole, line)), "record %d", changed.Seq)
	}
	require.Error(t, verify(slices.Concat(whole, lines(rewritten(now, 7).Lines(), 8, 9))))
}

func TestReportSaysSinceWhenTheLogIsComplete(t *testing.T) {
	t.Parallel()
	l := clienttest.NewAuditLog(20)
	all := l.Lines()
	saved := headOf(l.Records[2])
	l.Drop(10)
	old := clienttest.NewAuditLog(12)
	now := restoredLog(1, "c", old.Head())
	for name, test := range map[string]struct {
		cluster *clienttest.AuditLog
		files   [][]byte
		want    uint64
	}{
		"cluster alone":         {l, nil, 11},
		"files reach it":        {l, [][]byte{lines(all, 4, 10)}, 4},
		"files end too early":   {l, [][]byte{lines(all, 1, 9)}, 11},
		"files with a gap":      {l, [][]byte{lines(all, 1, 3), lines(all, 6, 20)}, 6},
		"restore without files": {now, nil, 6},
		"restore with files":    {now, [][]byte{fileOf(t, old, now)}, 1},
	} {
		r, err := check(t, test.cluster, nil, test.files...)
		require.NoError(t, err, name)
		require.Equal(t, test.want, r.CompleteFrom, name)
		require.NotZero(t, r.CompleteSince, name)
	}
	_, err := check(t, l, []audit.Head{saved})
	require.ErrorIs(t, err, ErrAgedOut)
	require.ErrorContains(t, err, "no longer keeps the saved record 3")
	require.NotContains(t, err.Error(), "changed")
}
