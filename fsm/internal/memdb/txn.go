package memdb

import (
	"bytes"
	"fmt"
	"slices"
)

// Txn is a transaction. It sees the tables as they were when it began, together with its own
// changes. A read transaction can be used by several goroutines, and need not be ended.
type Txn struct {
	db     *MemDB
	tables []*table
	// write has the changes by table. It is nil if the transaction only reads or has ended.
	write []*tableChange
}

// tableChange collects a transaction's modifications to one table.
type tableChange struct {
	table *table
	// own says for each index whether the transaction already has its private copy. Indexes are
	// copied on the first write.
	own []bool
	// rows tells Commit which row watchers to wake. Watchers are grouped into buckets by the hash
	// of the row's ID, and rows lists each bucket with a changed row once.
	rows []uint8
	// pending has the appended rows that are not indexed yet. It is nil if there are none.
	pending *pendingRows
}

func (t *Txn) table(name string) (*table, int, error) {
	n := slices.Index(t.db.layout.names, name)
	if n < 0 {
		return nil, 0, fmt.Errorf("%w: %s", ErrTable, name)
	}
	if t.write != nil && t.write[n] != nil {
		t.write[n].indexPending()
		return t.write[n].table, n, nil
	}
	return t.tables[n], n, nil
}

// index returns an index as the transaction sees it. The result own is true if that is the
// transaction's private, writable copy.
func (t *Txn) index(tableName, index string) (rows *tree, own bool, err error) {
	tab, at, err := t.table(tableName)
	if err != nil {
		return nil, false, err
	}
	n, err := tab.layout.indexNumber(index)
	if err != nil {
		return nil, false, err
	}
	return tab.indexes[n], t.write != nil && t.write[at] != nil && t.write[at].own[n], nil
}

// First returns the row with this key in the index, or nil if there is none.
func (t *Txn) First(tableName, index string, key []byte) (any, error) {
	rows, _, err := t.index(tableName, index)
	if err != nil {
		return nil, err
	}
	e, _ := rows.Get(entryOf(key, nil))
	return e.row, nil
}

// Lowest returns the first row of an index, or nil if it is empty.
func (t *Txn) Lowest(tableName, index string) (any, error) {
	rows, _, err := t.index(tableName, index)
	if err != nil {
		return nil, err
	}
	e, _ := rows.Min()
	return e.row, nil
}

// Len returns the number of rows in an index.
func (t *Txn) Len(tableName, index string) (int, error) {
	rows, _, err := t.index(tableName, index)
	if err != nil {
		return 0, err
	}
	return rows.Len(), nil
}

// Ascend calls yield for each row of an index whose key is >= from, in key order. It stops when
// yield returns false. The iteration does not see changes made by yield.
func (t *Txn) Ascend(tableName, index string, from []byte, yield func(row any) bool) error {
	return t.ascend(tableName, index, from, func(e entry) bool { return yield(e.row) })
}

// Prefix calls yield for each row of an index whose key has the prefix, in key order. It stops when
// yield returns false. The iteration does not see changes made by yield.
func (t *Txn) Prefix(tableName, index string, prefix []byte, yield func(row any) bool) error {
	return t.ascend(tableName, index, prefix, func(e entry) bool {
		return len(e.key) >= len(prefix) && e.key[:len(prefix)] == string(prefix) && yield(e.row)
	})
}

func (t *Txn) ascend(tableName, index string, from []byte, yield func(entry) bool) error {
	rows, own, err := t.index(tableName, index)
	if err != nil {
		return err
	}
	if rows.Len() == 0 {
		return nil
	}
	if own {
		// The iteration uses a clone, so that yield can change the index meanwhile.
		rows = rows.Clone()
	}
	rows.AscendGreaterOrEqual(entryOf(from, nil), yield)
	return nil
}

// Insert adds a row, or replaces the one with the same ID. The row must not be modified later.
func (t *Txn) Insert(tableName string, row any) error {
	c, id, err := t.changeOf(tableName, row)
	if err != nil {
		return err
	}
	s := c.table.layout
	before := c.index(0).ReplaceOrInsert(entryOf(id, row))
	for n := 1; n < len(s.indexes); n++ {
		key, in, err := s.indexes[n].key(s.name, row)
		if err != nil {
			return err
		}
		if before.row != nil {
			if err := c.removeOld(n, before.row, key, in); err != nil {
				return err
			}
		}
		if in {
			c.index(n).ReplaceOrInsert(entryOf(key, row))
		}
	}
	t.markRowChanged(c, id)
	return nil
}

// removeOld removes a replaced row from an index, unless the new row has the same key.
func (c *tableChange) removeOld(n int, old any, key []byte, in bool) error {
	x := c.table.layout.indexes[n]
	was, ok, err := x.key(c.table.layout.name, old)
	if err != nil {
		return err
	}
	if ok && (!in || !bytes.Equal(was, key)) {
		c.index(n).Delete(entryOf(was, nil))
	}
	return nil
}

// Delete deletes the row that has the same ID as this one. It is an error if there is none.
func (t *Txn) Delete(tableName string, row any) error {
	c, id, err := t.changeOf(tableName, row)
	if err != nil {
		return err
	}
	s := c.table.layout
	old, ok := c.index(0).Delete(entryOf(id, nil))
	if !ok {
		return fmt.Errorf("delete from %s: %w", s.name, ErrMissed)
	}
	for n := 1; n < len(s.indexes); n++ {
		if err := c.removeOld(n, old.row, nil, false); err != nil {
			return err
		}
	}
	t.markRowChanged(c, id)
	return nil
}

// changeOf returns the transaction's pending changes to the row's table, and the row's ID.
func (t *Txn) changeOf(tableName string, row any) (c *tableChange, id []byte, err error) {
	c, err = t.change(tableName)
	if err != nil {
		return nil, nil, err
	}
	id, _, err = c.table.layout.indexes[0].key(tableName, row)
	return c, id, err
}

// change returns the transaction's pending changes to a table. It creates that record on first use.
func (t *Txn) change(tableName string) (*tableChange, error) {
	c, err := t.changeUnindexed(tableName)
	if err == nil {
		c.indexPending()
	}
	return c, err
}

// changeUnindexed is like [Txn.change], but does not add the rows that [Txn.Append] has buffered to
// the indexes.
func (t *Txn) changeUnindexed(tableName string) (*tableChange, error) {
	n := slices.Index(t.db.layout.names, tableName)
	switch {
	case n < 0:
		return nil, fmt.Errorf("%w: %s", ErrTable, tableName)
	case t.write == nil:
		panic("memdb: a change by a transaction that only reads, or is over")
	case t.write[n] == nil:
		tab := t.tables[n]
		own := *tab
		own.indexes = slices.Clone(tab.indexes)
		t.write[n] = &tableChange{table: &own, own: make([]bool, len(own.indexes))}
	}
	return t.write[n], nil
}

// index returns an index that the transaction can change.
func (c *tableChange) index(n int) *tree {
	if !c.own[n] {
		c.table.indexes[n] = c.table.indexes[n].Clone()
		c.own[n] = true
	}
	return c.table.indexes[n]
}

func (t *Txn) markRowChanged(c *tableChange, id []byte) {
	if !c.table.layout.watchRows {
		return
	}
	if b := bucket(id); bytes.IndexByte(c.rows, b) < 0 {
		c.rows = append(c.rows, b)
	}
}

// Abort discards a transaction; after [Txn.Commit] it does nothing.
func (t *Txn) Abort() {
	if t.write != nil {
		t.write = nil
		t.db.writer.Unlock()
	}
}

// Commit makes all changes visible at once and wakes the watchers of what changed.
func (t *Txn) Commit() {
	if t.write == nil {
		return
	}
	tables := slices.Clone(t.tables)
	var wake []chan struct{}
	for n, c := range t.write {
		if c == nil {
			continue
		}
		c.indexPending()
		wake = append(wake, c.table.changed)
		c.table.changed = make(chan struct{})
		if len(c.rows) > 0 {
			rows := *c.table.rows
			for _, b := range c.rows {
				wake = append(wake, rows[b])
				rows[b] = make(chan struct{})
			}
			c.table.rows = &rows
		}
		tables[n] = c.table
	}
	t.db.root.Store(&Txn{db: t.db, tables: tables})
	t.write = nil
	t.db.writer.Unlock()
	for _, ch := range wake {
		close(ch)
	}
}

// Watch returns a channel that is closed by the first change of the table after the transaction
// began.
func (t *Txn) Watch(tableName string) (<-chan struct{}, error) {
	tab, _, err := t.table(tableName)
	if err != nil {
		return nil, err
	}
	return tab.changed, nil
}

// WatchRow returns a channel that is closed when the row with this ID is next created, changed or
// deleted. A change of another row can close the channel too. The table's schema must set
// WatchRows.
func (t *Txn) WatchRow(tableName string, id []byte) (<-chan struct{}, error) {
	tab, _, err := t.table(tableName)
	if err != nil {
		return nil, err
	}
	if tab.rows == nil {
		return nil, fmt.Errorf("%w: rows of table %s are not watched", ErrSchema, tableName)
	}
	return tab.rows[bucket(id)], nil
}
