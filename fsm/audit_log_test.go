package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// All versions of the audit log share one array. No later entry, committed or not, may change what
// an earlier view shows.
func TestAuditRecordsOfAViewNeverChange(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	seen := map[*View][]*fsmpb.Audit{}
	for i := range 200 {
		w := beginEntry(r.store.Load().db, r.index, r.term)
		w.cmd = &fsmpb.Command{Version: CommandVersion}
		w.meta.AuditKept = 20
		for range i % 4 {
			w.record(auditaction.Named("test"), "object", "")
		}
		if i%3 > 0 {
			w.commit()
		}
		w.abort()
		seen[r.View()] = slices.Collect(r.View().Audit(0))
	}
	for view, want := range seen {
		require.True(t, slices.Equal(want, slices.Collect(view.Audit(0))))
		require.NoError(t, view.Check())
	}
}

func TestAuditLogToleratesAMissingRecord(t *testing.T) {
	t.Parallel()
	var l auditLog
	for _, seq := range []uint64{4, 6, 7} {
		require.NoError(t, l.appendFromSnapshot(&fsmpb.Audit{Seq: seq}))
	}
	require.ErrorIs(t, l.appendFromSnapshot(&fsmpb.Audit{Seq: 7}), ErrDamaged)
	for seq, want := range []uint64{0, 0, 0, 0, 4, 0, 6, 7, 0} {
		require.Equal(t, want, l.recordAt(uint64(seq)).GetSeq())
	}
	require.Len(t, l.recordsFrom(5), 2)
	require.Nil(t, l.dropOldest(3))
}
