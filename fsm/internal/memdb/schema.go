package memdb

import (
	"errors"
	"fmt"
	"slices"
)

// DBSchema describes all tables, by name.
type DBSchema struct {
	Tables map[string]*TableSchema
}

// TableSchema describes one table. The table must have an index named [IDIndex] that contains every
// row.
type TableSchema struct {
	Name    string
	Indexes map[string]*IndexSchema
	// WatchRows allows watching single rows, which makes changes slower.
	WatchRows bool
}

// IndexSchema describes an index. No two rows have the same key.
type IndexSchema struct {
	Name string
	// AllowMissing allows rows that are not in the index.
	AllowMissing bool
	Indexer      Indexer
}

// Indexer computes the keys of an index.
type Indexer interface {
	// FromObject returns a row's key, which must not change later. It returns false for a row that
	// the index omits.
	FromObject(row any) (ok bool, key []byte, err error)
}

// IDIndex is the index that identifies rows: inserting a row replaces the one with the same
// ID.
const IDIndex = "id"

// These errors report an invalid schema, or a call that does not fit the schema.
var (
	ErrSchema  = errors.New("invalid schema")
	ErrTable   = errors.New("no such table")
	ErrIndex   = errors.New("no such index")
	ErrMissing = errors.New("the row has no key in an index that every row has to be in")
	ErrMissed  = errors.New("there is no such row")
)

// layout is a schema whose tables and indexes are numbered. The index of IDs has number 0. Names
// are found by a linear search, which is faster than a map for so few.
type layout struct {
	names []string
	list  []*tableLayout
}

type tableLayout struct {
	name      string
	watchRows bool
	indexes   []*IndexSchema
	// names has the names of the indexes, in the same order.
	names []string
}

func (t *tableLayout) indexNumber(index string) (int, error) {
	if n := slices.Index(t.names, index); n >= 0 {
		return n, nil
	}
	return 0, fmt.Errorf("%w: %s of table %s", ErrIndex, index, t.name)
}

func newLayout(schema *DBSchema) (*layout, error) {
	l := &layout{}
	for name, s := range schema.Tables {
		id := s.Indexes[IDIndex]
		if name == "" || s.Name != name || id == nil || id.AllowMissing {
			return nil, fmt.Errorf("%w: table %q needs its name and an index of all IDs", ErrSchema, name)
		}
		t := &tableLayout{name: name, watchRows: s.WatchRows, indexes: []*IndexSchema{id}, names: []string{IDIndex}}
		for index, x := range s.Indexes {
			if x.Name != index || x.Indexer == nil {
				return nil, fmt.Errorf("%w: index %q of table %s needs its name and an indexer", ErrSchema, index, name)
			}
			if index != IDIndex {
				t.names = append(t.names, index)
				t.indexes = append(t.indexes, x)
			}
		}
		l.names = append(l.names, name)
		l.list = append(l.list, t)
	}
	return l, nil
}

// key returns a row's key in the index, and whether the row is in the index.
func (x *IndexSchema) key(table string, row any) (key []byte, ok bool, err error) {
	ok, key, err = x.Indexer.FromObject(row)
	switch {
	case err != nil:
		return nil, false, fmt.Errorf("index %s of table %s: %w", x.Name, table, err)
	case !ok && !x.AllowMissing:
		return nil, false, fmt.Errorf("index %s of table %s: %w", x.Name, table, ErrMissing)
	}
	return key, ok, nil
}
