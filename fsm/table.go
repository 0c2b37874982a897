package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// table is a table whose rows have the type T. The functions in rows.go take it, so a row of
// another type does not compile.
type table[T any] struct{ *tableInfo }

// anyTable is a table with rows of any type.
type anyTable interface{ describe() *tableInfo }

// tableInfo is what the store, snapshots and restores need to know about a table.
type tableInfo struct {
	name    string
	place   int
	restore restoreRule
	schema  *memdb.TableSchema
	// message is the type of the rows in a snapshot, and record is their field in [fsmpb.Record].
	message protoreflect.MessageType
	record  protowire.Number
}

func (t *tableInfo) describe() *tableInfo { return t }

// tableSpec declares a table.
type tableSpec[T any] struct {
	name string
	// place orders the tables in a snapshot, so it is part of the state's hash.
	place int
	// id returns the key that identifies a row.
	id      func(T) []byte
	indexes []index[T]
	restore restoreRule
	// watchRows allows watching single rows.
	watchRows bool
	// message is an example of the rows in a snapshot. It is needed only if T is no message.
	message proto.Message
}

// index orders the rows for which has is true, or all rows if has is nil.
type index[T any] struct {
	name string
	has  func(T) bool
	key  func(T) []byte
}

// FromObject implements memdb.Indexer.
func (x index[T]) FromObject(raw any) (bool, []byte, error) {
	row, ok := raw.(T)
	if !ok {
		return false, nil, fmt.Errorf("row of type %T in a table of %T", raw, row)
	}
	if x.has != nil && !x.has(row) {
		return false, nil, nil
	}
	return true, x.key(row), nil
}

// These list the declared tables, in the order of a snapshot and by their field in a record.
var (
	tables         []*tableInfo
	tablesByRecord = map[protowire.Number]*tableInfo{}
)

// declare adds a table to the state. Only the declarations in tables.go call it.
func declare[T any](spec tableSpec[T]) table[T] {
	indexes := map[string]*memdb.IndexSchema{indexID: {Name: indexID, Indexer: index[T]{key: spec.id}}}
	for _, x := range spec.indexes {
		indexes[x.name] = &memdb.IndexSchema{Name: x.name, AllowMissing: true, Indexer: x}
	}
	var row T
	message, isMessage := any(row).(proto.Message)
	if !isMessage {
		message = spec.message
	}
	t := &tableInfo{
		name:    spec.name,
		place:   spec.place,
		restore: spec.restore,
		schema:  &memdb.TableSchema{Name: spec.name, Indexes: indexes, WatchRows: spec.watchRows},
		message: message.ProtoReflect().Type(),
		record:  recordField(message),
	}
	tables = append(tables, t)
	slices.SortFunc(tables, func(a, b *tableInfo) int { return cmp.Compare(a.place, b.place) })
	tablesByRecord[t.record] = t
	return table[T]{t}
}

var recordFields = (&fsmpb.Record{}).ProtoReflect().Descriptor().Fields()

// recordField returns the field of [fsmpb.Record] that has messages like m.
func recordField(m proto.Message) protowire.Number {
	name := proto.MessageName(m)
	for i := range recordFields.Len() {
		if field := recordFields.Get(i); field.Message().FullName() == name {
			return field.Number()
		}
	}
	panic(fmt.Sprintf("a snapshot cannot hold %s: add it to the message Record in fsm.proto", name))
}

func schema() *memdb.DBSchema {
	s := &memdb.DBSchema{Tables: make(map[string]*memdb.TableSchema, len(tables))}
	for _, t := range tables {
		s.Tables[t.name] = t.schema
	}
	return s
}
