// Package memdb keeps typed rows in memory, in tables with ordered indexes. Readers get a
// consistent snapshot without locks. There is one writer at a time, whose changes become visible
// atomically.
//
// The package offers the part of hashicorp/go-memdb's interface that the state machine needs. To
// assign and release a validator key, it allocates less than a third as much memory as go-memdb.
// The reason is that each index is a copy-on-write B-tree with tens of entries in a node, whereas a
// radix tree has a node, a leaf and two channels for each entry. The price is coarser watches: a
// reader can watch only a whole table or a hash bucket of rows, so it may be woken without a
// relevant change.
//
// [Txn.Append] builds a table from a stream in one pass.
package memdb
