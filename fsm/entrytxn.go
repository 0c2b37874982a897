package fsm

import (
	"fmt"
	"iter"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// entryTxn is the change made by one log entry: a transaction, a copy of the counters, and the
// command being decided.
type entryTxn struct {
	txn   *memdb.Txn
	meta  *fsmpb.Meta
	index uint64
	term  uint64
	cmd   *fsmpb.Command
	// next is the store of the transaction if a restore replaced the state, else nil.
	next *store
	// large reports whether the entry may contain a command that is too long.
	large    bool
	recorded recorded
	// dueChanged is set by a command that may have changed the number of [dueKeys].
	dueChanged bool
	// auditLog is nil until the entry changes it.
	auditLog *auditLog
	// unreadable is why this node cannot read the entry, nil if it can.
	unreadable error
}

func beginEntry(db *memdb.MemDB, index, term uint64) *entryTxn {
	txn := db.Txn(true)
	meta := copyMeta(first[*fsmpb.Meta](txn, tableMeta, []byte{0}))
	meta.AppliedIndex, meta.AppliedTerm = index, term
	return &entryTxn{txn: txn, meta: meta, index: index, term: term}
}

func (w *entryTxn) commit() {
	mustInsert(w.txn, tableMeta, w.meta)
	w.txn.Commit()
}

// abort does nothing after a commit.
func (w *entryTxn) abort() { w.txn.Abort() }

func (w *entryTxn) nextFence() uint64 {
	w.meta.Fence++
	return w.meta.GetFence()
}

// putKey stores a key and updates the counters.
func (w *entryTxn) putKey(k *fsmpb.Key) {
	old := w.key(k.GetPubkey())
	if old != nil {
		w.meta.KeyCounts[old.GetState()]--
	}
	w.dueChanged = w.dueChanged || quarantineEnds(k)
	w.countCiphertext(old.GetSealed(), k.GetSealed())
	w.meta.KeyCounts[k.GetState()]++
	mustInsert(w.txn, tableKeys, k)
}

// putDeposit stores a deposit and updates the counters.
func (w *entryTxn) putDeposit(d *fsmpb.Deposit) {
	old := w.deposit(d.GetPubkey())
	w.recordStepTime(old, d)
	if old != nil {
		w.meta.DepositCounts[old.GetState()]--
	}
	w.meta.DepositCounts[d.GetState()]++
	mustInsert(w.txn, tableDeposits, d)
}

func (w *entryTxn) deleteDeposit(d *fsmpb.Deposit) {
	w.meta.DepositCounts[d.GetState()]--
	mustDelete(w.txn, tableDeposits, d)
}

func (w *entryTxn) key(pubkey []byte) *fsmpb.Key {
	return first[*fsmpb.Key](w.txn, tableKeys, pubkey)
}

func (w *entryTxn) deposit(pubkey []byte) *fsmpb.Deposit {
	return first[*fsmpb.Deposit](w.txn, tableDeposits, pubkey)
}

func (w *entryTxn) allocation(p *fsmpb.Pod) *fsmpb.Allocation {
	return first[*fsmpb.Allocation](w.txn, tableAllocations, podKey(p.GetNamespace(), p.GetName()))
}

func (w *entryTxn) request(p *fsmpb.Pod) *fsmpb.Request {
	return first[*fsmpb.Request](w.txn, tableRequests, podKey(p.GetNamespace(), p.GetName()))
}

// first returns the row with this id, nil if there is none. No row has an empty id.
func first[T any](txn *memdb.Txn, table string, id []byte) T {
	if len(id) == 0 {
		var none T
		return none
	}
	row, err := txn.First(table, indexID, id)
	return rowOf[T](row, err)
}

// lowest returns the first row of a partial index, nil if it is empty.
func lowest[T any](txn *memdb.Txn, table, index string) T {
	row, err := txn.Lowest(table, index)
	return rowOf[T](row, err)
}

// rows iterates over the rows of an index whose keys have this prefix. Changes meanwhile are
// not seen.
func rows[T any](txn *memdb.Txn, table, index string, begin ...byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		must(txn.Prefix(table, index, begin, func(row any) bool { return yield(rowOf[T](row, nil)) }))
	}
}

// must panics on errors that only a programming error can cause.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("state: %v", err))
	}
}

func rowOf[T any](row any, err error) T {
	var none T
	if err != nil {
		panic(fmt.Sprintf("state: %v", err))
	}
	if row == nil {
		return none
	}
	typed, ok := unpack(row).(T)
	if !ok {
		panic(fmt.Sprintf("state: row of type %T, want %T", row, none))
	}
	return typed
}

func mustInsert(txn *memdb.Txn, table string, row any) {
	if err := txn.Insert(table, pack(row)); err != nil {
		panic(fmt.Sprintf("insert into %s: %v", table, err))
	}
}

func mustDelete(txn *memdb.Txn, table string, row any) {
	if err := txn.Delete(table, row); err != nil {
		panic(fmt.Sprintf("delete from %s: %v", table, err))
	}
}
