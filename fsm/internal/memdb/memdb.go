package memdb

import (
	"hash/fnv"
	"sync"
	"sync/atomic"
)

// MemDB is a set of tables. It is safe for concurrent use.
type MemDB struct {
	layout *layout
	// root is the read transaction of the current state, which all readers share.
	root   atomic.Pointer[Txn]
	writer sync.Mutex
}

// table is an immutable version of a table.
type table struct {
	layout  *tableLayout
	indexes []*tree
	// changed is closed by the next change of the table.
	changed chan struct{}
	// rows has one channel for each hash bucket, which is closed by the next change of a row in
	// that bucket. It is nil unless the schema sets WatchRows.
	rows *[buckets]chan struct{}
}

// buckets is the number of hash buckets that rows are divided into for watching.
const buckets = 256

// NewMemDB creates empty tables.
func NewMemDB(schema *DBSchema) (*MemDB, error) {
	l, err := newLayout(schema)
	if err != nil {
		return nil, err
	}
	db := &MemDB{layout: l}
	tables := make([]*table, len(l.list))
	for i, t := range l.list {
		tables[i] = &table{layout: t, changed: make(chan struct{})}
		for range t.indexes {
			tables[i].indexes = append(tables[i].indexes, newTree())
		}
		if t.watchRows {
			tables[i].rows = &[buckets]chan struct{}{}
			for b := range tables[i].rows {
				tables[i].rows[b] = make(chan struct{})
			}
		}
	}
	db.root.Store(&Txn{db: db, tables: tables})
	return db, nil
}

// bucket returns the hash bucket of an ID (FNV-1a).
func bucket(id []byte) uint8 {
	h := fnv.New32a()
	_, _ = h.Write(id)
	return uint8(h.Sum32() % buckets)
}

// Txn starts a transaction on the current state. A write transaction waits until the previous one
// is committed or aborted.
func (db *MemDB) Txn(write bool) *Txn {
	if !write {
		return db.root.Load()
	}
	db.writer.Lock()
	return &Txn{db: db, tables: db.root.Load().tables, write: make([]*tableChange, len(db.layout.list))}
}
