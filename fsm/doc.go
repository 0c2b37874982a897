// Package fsm is the replicated state: its commands, its tables and its snapshots.
//
// The package is deterministic. The same log gives the same state on every node, byte for byte ([View.Hash]). Nothing here
// reads a clock, a random number, the network or a disk, or decrypts anything, and the linter checks that. Commands carry
// the times, identifiers and ciphertexts that they need.
//
// A command that the state does not allow is answered with a [Refusal], which is the same on every node. An error of
// [StateMachine.Apply] means that this node cannot continue, because the entry is damaged or unknown to this version, or
// because the node has diverged from the others.
//
// Start reading at commands.go, which lists all commands. Three files cover the hard parts, and each begins with an overview
// of its states, transitions and invariants: key_assign.go for the assignment of keys, signing.go for the signing decision,
// and restore_finish.go for restores. DESIGN.md gives the reasons for the design.
package fsm
