// Package fsm is the replicated state: its commands, its tables and its snapshots.
//
// The package is deterministic. The same log gives the same state on every node, byte for byte
// ([View.Hash]). Nothing here reads a clock, a random number, the network or a disk, or decrypts
// anything, and the linter checks that. Commands carry the times, identifiers and ciphertexts that
// they need.
//
// A command that the state does not allow is answered with a [Refusal], which is the same on every
// node. An error of [StateMachine.Apply] means that this node cannot continue, because the entry is
// damaged or unknown to this version, or because the node has diverged from the others.
//
// Start reading at commands.go, which lists all commands, and at subjects.go, which says how the
// subjects call each other. Four files cover the hard parts, and each begins with an overview:
//
//   - key_assign.go has the states of a key, and how requests get keys.
//   - key_gate.go decides whether a key may sign, become a keystore or be exported.
//   - signing.go decides whether a block or an attestation is signed.
//   - restore_finish.go restores a backup.
//
// The scripts in testdata/rules show the safety rules as commands with their results. DESIGN.md
// gives the reasons for the design.
package fsm
