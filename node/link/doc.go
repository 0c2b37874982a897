// Package link is the one port between members. It carries Raft, questions for a node's term, and the peer protocol,
// and authenticates both sides with TLS.
package link
