// Package pq has the bytes of the requests that register post-quantum keys (EIP-8483), and says
// where each validator stands (status.go). The rules are in package fsm, the scheme is in package
// leanxmss, and the files are in package pqfile.
package pq
