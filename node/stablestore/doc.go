// Package stablestore keeps a member's current term and vote. A member that forgets its
// vote can vote twice in a term, and two leaders can be elected.
//
// The values are in a raft-boltdb file, each with a checksum. The log store (package raftlog) has a
// copy, which is written first. So the copy is never older than the file, and version 0.1.0, which
// reads only the copy, can run on the same data folder.
package stablestore
