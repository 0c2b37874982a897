// Package link implements the single port on which members talk to each other, and authenticates
// both sides with TLS. The port carries three protocols: Raft, queries for a node's current term,
// and the peer protocol, which is HTTP. Each connection begins with a few bytes, the hello, that
// select the protocol.
package link
