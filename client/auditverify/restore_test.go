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
		"last records unwritten": {same, [][]byte{fileOf(t, clienttest.NewAuditLog(11), same)}},
		"twice":                  {twice, [][]byte{fileOf(t, old, same, twice)}},
		"first one missed":       {twice, [][]byte{fileOf(t, old, twice)}},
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
			"the files have another record 12",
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
		"one file twice": {[][]byte{now.Lines(), now.Lines()}, nil, "found record 1 instead"},
		"head of neither history": {
			[][]byte{fileOf(t, old, now)},
			[]audit.Head{headOf(rewritten(old, 6).Records[7])},
			"has another hash in the files",
		},
		"discarded head, no file": {nil, []audit.Head{old.Head()}, "reports that restore 1, by ops"},
		"its number used again":   {nil, []audit.Head{headOf(old.Records[7])}, "reports that restore 1, by ops"},
		"only the old file":       {[][]byte{old.Lines()}, nil, "files from before and after it"},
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
