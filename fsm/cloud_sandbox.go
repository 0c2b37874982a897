package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// CloudSandbox decides commands about logical clouds on a private copy of their tables. It shares
// no memory with the replicated state, and its other tables are empty.
type CloudSandbox struct{ store *store }

// CloudSandbox copies the clouds, their clusters and the counters.
func (v *View) CloudSandbox() *CloudSandbox {
	s := newStore()
	txn := s.db.Txn(true)
	fillTable(txn, v, tableMeta)
	fillTable(txn, v, tableObjects)
	fillTable(txn, v, tableCertificates)
	txn.Commit()
	return &CloudSandbox{store: s}
}

func fillTable[T proto.Message](to *memdb.Txn, from *View, t table[T]) {
	for row := range rowsFrom(from.txn, t, nil) {
		mustInsert(to, t, proto.CloneOf(row))
	}
}

// View returns the state of the copy.
func (s *CloudSandbox) View() *View { return s.store.view() }

// Decide fills in a command's version and session, and applies it to the copy. The error is a
// [*Refusal].
func (s *CloudSandbox) Decide(c *fsmpb.Command) (any, error) {
	before := s.View()
	if err := before.Accepts(c); err != nil {
		return nil, err
	}
	c.Version = CommandVersion
	c.Session = before.Meta().GetSession()
	w := beginEntry(s.store.db, before.Meta().GetAppliedIndex()+1, c.GetSession())
	defer w.abort()
	result := w.apply(c)
	w.commit()
	return result.Value, result.Err()
}
