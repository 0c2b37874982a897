package node

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// ErrRemoved means that this node is no longer a member of its cluster.
var ErrRemoved = errors.New("this node was removed from its cluster")

// Removed reports whether this node was a voter, and knows that it is no longer a member. It knows
// that from its own log, or from a leader's answer if it has missed that entry. Silence proves
// nothing, and neither does the log of a joining node, which begins with other members only.
//
// The result is not stored. A removal that was never committed ends when a leader overwrites it.
func (n *Node) Removed() bool {
	servers := n.raft.StoredServers()
	isSelf := func(s raft.Server) bool { return string(s.ID) == n.ID() }
	if len(servers) > 0 && !slices.ContainsFunc(servers, isSelf) {
		return !n.Joining()
	}
	told := n.toldRemovedAt.Load()
	return told != nil && n.raft.State() != raft.Leader && !n.raft.LastContact().After(*told)
}

// RecordRemoved notes that a leader has answered that this node is no longer a member. The note
// holds until the node hears from a leader as its follower.
func (n *Node) RecordRemoved() {
	now := time.Now()
	n.toldRemovedAt.Store(&now)
}
