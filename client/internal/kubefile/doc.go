// Package kubefile reads and changes a user's kubeconfig files.
//
// The files contain private keys, so they are written with mode 0600. Each is replaced atomically
// by a rename. [Merge] keeps the entries of other programs, and takes kubectl's own lock to prevent
// concurrent writes.
package kubefile
