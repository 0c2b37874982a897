package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// auditLog has the kept audit records, oldest first. It is the only row of its table: a command adds
// and drops several records, and a tree of them would cost a fifth of its time.
//
// Versions of the log share one array. That is safe because only the newest version is extended, and
// no older one reaches beyond its own length.
type auditLog struct{ records []*fsmpb.Audit }

func auditLogOf(txn *memdb.Txn) auditLog {
	if l := first[*auditLog](txn, tableAudit, []byte{0}); l != nil {
		return *l
	}
	return auditLog{}
}

// changeAuditLog returns the log that this entry can change until it is committed.
func (w *entryTxn) changeAuditLog() *auditLog {
	if w.auditLog == nil {
		w.auditLog = new(auditLogOf(w.txn))
		mustInsert(w.txn, tableAudit, w.auditLog)
	}
	return w.auditLog
}

// from returns the records from a sequence number on.
func (l auditLog) from(seq uint64) []*fsmpb.Audit {
	at, _ := slices.BinarySearchFunc(l.records, seq, func(a *fsmpb.Audit, seq uint64) int { return cmp.Compare(a.GetSeq(), seq) })
	return l.records[at:]
}

// by returns the record with the sequence number, nil if it is not kept.
func (l auditLog) by(seq uint64) *fsmpb.Audit {
	if len(l.records) == 0 {
		return nil
	}
	// Numbers are consecutive, unless the state is damaged.
	if at := seq - l.records[0].GetSeq(); at < uint64(len(l.records)) && l.records[at].GetSeq() == seq {
		return l.records[at]
	}
	if rest := l.from(seq); len(rest) > 0 && rest[0].GetSeq() == seq {
		return rest[0]
	}
	return nil
}

// dropOldest drops and returns the oldest record if it has this sequence number, else nil.
func (l *auditLog) dropOldest(seq uint64) *fsmpb.Audit {
	if len(l.records) == 0 || l.records[0].GetSeq() != seq {
		return nil
	}
	oldest := l.records[0]
	l.records = l.records[1:]
	return oldest
}

// restore adds a record of a snapshot.
func (l *auditLog) restore(a *fsmpb.Audit) error {
	if n := len(l.records); n > 0 && a.GetSeq() <= l.records[n-1].GetSeq() {
		return fmt.Errorf("audit record %d after %d: %w", a.GetSeq(), l.records[n-1].GetSeq(), ErrDamaged)
	}
	l.records = append(l.records, a)
	return nil
}
