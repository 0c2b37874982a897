// Package raftlog keeps a member's Raft log in a Pebble store, whose write-ahead log needs a single
// sync for each append. The store also keeps a copy of the current term and vote (see package
// stablestore). Version 0.1.0 reads that copy, so it can still run on the same data folder.
//
// Pebble trusts the disk, but this package does not. Entries and values have their own checksums,
// and a separate file records how much was written, so that a missing end of the log is noticed.
// [Verify] reads everything before any of it is used.
package raftlog
