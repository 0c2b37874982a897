// Package memdb keeps typed rows in memory, in tables with ordered indexes. Readers get a consistent snapshot
// without locks. There is one writer at a time, whose changes become visible atomically.
//
// It has the part of hashicorp/go-memdb's interface that the state machine needs, and
// allocates less than a third as much for allocating a key and releasing it.
// Each index is a copy-on-write B-tree, whose nodes hold tens of
// entries, where a radix tree has a node, a leaf and two channels for each entry. In
// return only whole tables, and rows by a hash of their key, can be watched, so a reader
// may be woken without a change.
//
// Tables that are filled from a stream are built at once ([Txn.Append]).
package memdb
