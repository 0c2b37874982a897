package fsm

import (
	"sync/atomic"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Era is the time from one replacement of the state to the next. It lets the writer of an audit
// file finish the log that a restore has discarded, so that the restore need not wait for the file.
//
// An era points only to later ones. A discarded log therefore stays in memory just as long as a
// reader keeps its era, or an earlier one.
type Era struct{ end atomic.Pointer[eraEnd] }

type eraEnd struct {
	discarded *View
	next      *Era
}

// Era returns the era of the view's state.
func (v *View) Era() *Era { return v.from.era }

// End returns the next era, or nil if this one continues. If a restore has ended the era, discarded
// has the audit records and the counters of the old state, and no other rows. Otherwise it is nil.
func (e *Era) End() (discarded *View, next *Era) {
	if end := e.end.Load(); end != nil {
		return end.discarded, end.next
	}
	return nil, nil
}

// auditOnly returns a state with only the audit log and the counters.
func auditOnly(log auditLog, meta *fsmpb.Meta) *View {
	s := newStore()
	txn := s.db.Txn(true)
	mustInsert(txn, tableMeta, meta)
	mustInsert(txn, tableAudit, &log)
	txn.Commit()
	return s.view()
}

// discardedBy returns this state's audit log if a snapshot is from after a further restore, as when
// a member catches up. Otherwise it returns nil.
func (v *View) discardedBy(snapshot *View) *View {
	if snapshot.Meta().GetRestore().GetNumber() <= v.Meta().GetRestore().GetNumber() {
		return nil
	}
	return auditOnly(auditLogOf(v.txn), v.Meta())
}
