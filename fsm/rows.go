package fsm

import (
	"fmt"
	"iter"
	"slices"

	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// rowByID returns the row with this id, or nil if there is none. No row has an empty id.
func rowByID[T any](txn *memdb.Txn, t table[T], id []byte) T {
	if len(id) == 0 {
		var none T
		return none
	}
	row, err := txn.First(t.name, indexID, id)
	return rowOf[T](row, err)
}

// lowestRow returns the first row of a partial index, or nil if it is empty.
func lowestRow[T any](txn *memdb.Txn, t table[T], index string) T {
	row, err := txn.Lowest(t.name, index)
	return rowOf[T](row, err)
}

// rows iterates over the rows of an index whose keys have the prefix. It does not see changes made
// during the iteration.
func rows[T any](txn *memdb.Txn, t table[T], index string, prefix ...byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		must(txn.Prefix(t.name, index, prefix, func(row any) bool { return yield(rowOf[T](row, nil)) }))
	}
}

func rowsFrom[T any](txn *memdb.Txn, t table[T], from []byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		must(txn.Ascend(t.name, indexID, from, func(row any) bool { return yield(rowOf[T](row, nil)) }))
	}
}

// firstWithPrefix returns the first row of an index with this prefix, or nil if there is none.
func firstWithPrefix[T any](txn *memdb.Txn, t table[T], index string, prefix []byte) (row T) {
	for row = range rows(txn, t, index, prefix...) {
		break
	}
	return row
}

// firstAfter returns the first row of an index with the prefix that follows all rows with the
// longer prefix after, or nil if there is none. That prefix must end with a byte below 255.
func firstAfter[T any](txn *memdb.Txn, t table[T], index string, prefix, after []byte) (next T) {
	passed, err := txn.Count(t.name, index, prefix, after)
	must(err)
	if passed == countWithPrefix(txn, t, index, prefix) {
		return next
	}
	from := slices.Clone(after)
	from[len(from)-1]++
	must(txn.Ascend(t.name, index, from, func(row any) bool {
		next = rowOf[T](row, nil)
		return false
	}))
	return next
}

// countWithPrefix counts the rows of an index whose keys have the prefix.
func countWithPrefix[T any](txn *memdb.Txn, t table[T], index string, prefix []byte) int {
	n, err := txn.Count(t.name, index, prefix, prefix)
	must(err)
	return n
}

// collectRows collects all rows into a slice. Callers use it when they will modify the table while
// they loop over the rows.
func collectRows[T any](seq iter.Seq[T]) []T {
	var list []T
	for row := range seq {
		list = append(list, row)
	}
	return list
}

func mustInsert[T any](txn *memdb.Txn, t table[T], row T) {
	if err := txn.Insert(t.name, pack(row)); err != nil {
		panic(fmt.Sprintf("insert into %s: %v", t.name, err))
	}
}

func mustDelete[T any](txn *memdb.Txn, t table[T], row T) {
	if err := txn.Delete(t.name, row); err != nil {
		panic(fmt.Sprintf("delete from %s: %v", t.name, err))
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

// must panics on errors that only a programming error can cause.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("state: %v", err))
	}
}
