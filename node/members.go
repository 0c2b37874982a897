package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/internal/datadir"
)

// Configuration is the Raft configuration as this node knows it. It may not be committed
// yet, and other nodes may have another one.
type Configuration struct {
	// Index is the log index of the newest committed configuration, or 0 if this node does not lead. Callers pass Index to a
	// membership change, which then fails if the configuration has changed in the meantime.
	Index   uint64
	Members []Member
}

// Member is a server of the Raft configuration.
type Member struct {
	ID string
	// Address has the form host:port.
	Address string
	Voter   bool
	// Stored is normally empty. If the member has moved (see [Node.UseAddress]), Address is its new address, and Stored is the
	// old one that the Raft configuration still contains.
	Stored string
}

// Name returns the node's name, or "" if the ID is invalid.
func (m Member) Name() string { return NameOf(m.ID) }

// NameOf returns the name in a node ID of the form NAME-SUFFIX, or "" if the ID is invalid.
func NameOf(id string) string { return datadir.NameOf(id) }

// Find returns the member with this ID.
func (c Configuration) Find(id string) (m Member, found bool) {
	i := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return m, false
	}
	return c.Members[i], true
}

// Voters returns the number of voting members.
func (c Configuration) Voters() (n int) {
	for _, m := range c.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// Without returns the configuration without one member.
func (c Configuration) Without(id string) Configuration {
	less := Configuration{Index: c.Index}
	for _, m := range c.Members {
		if m.ID != id {
			less.Members = append(less.Members, m)
		}
	}
	return less
}

// Configuration returns the newest configuration. It has no members until the node is part of a cluster.
//
// The Raft library does not return the index of a configuration, so Index is the index of the newest committed
// configuration. Index is read before Members, so it can be outdated but never too new. A membership change with an outdated
// index fails safely.
func (n *Node) Configuration() (Configuration, error) {
	var c Configuration
	if n.raft.State() == raft.Leader {
		c.Index = n.membersIndex()
	}
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return c, fmt.Errorf("read members: %w", err)
	}
	for _, s := range f.Configuration().Servers {
		n.raft.ForgetOutdatedAddress(s)
		c.Members = append(c.Members, n.member(s))
	}
	return c, nil
}

func (n *Node) member(stored raft.Server) Member {
	m := Member{ID: string(stored.ID), Address: string(n.raft.AddressOf(stored)), Voter: stored.Suffrage == raft.Voter}
	if m.Address != string(stored.Address) {
		m.Stored = string(stored.Address)
	}
	return m
}

// membersIndex returns the index of the newest committed configuration, or 0 if it is unknown.
func (n *Node) membersIndex() uint64 {
	if i := n.replica.members.Load(); i > 0 {
		return i
	}
	list, err := n.folder.Snapshots.List() // The newest snapshot comes first.
	if err != nil || len(list) == 0 {
		return 0
	}
	return list[0].ConfigurationIndex
}

// changeTimeout is how long a configuration change waits for the previous change to finish.
const changeTimeout = 2 * time.Second

// AddNonvoter adds a non-voting member if the configuration still has the given index. Adding a member twice has no effect.
// The error wraps [ErrUnknownOutcome] if the member may have been added. After any other error nothing was changed; the
// error wraps [ErrNotLeader] if this node does not lead.
func (n *Node) AddNonvoter(id, address string, index uint64) error {
	return n.change("add "+id, index, func() raft.IndexFuture {
		return n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), index, changeTimeout)
	})
}

// Promote makes a member a voter. See [Node.AddNonvoter] for the index and the errors. The member should have caught up,
// since the quorum may depend on it immediately.
func (n *Node) Promote(id, address string, index uint64) error {
	return n.change("promote "+id, index, func() raft.IndexFuture {
		return n.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), index, changeTimeout)
	})
}

// Remove removes a member. See [Node.AddNonvoter] for the index and the errors. The caller must check that the remaining
// members have a quorum.
func (n *Node) Remove(id string, index uint64) error {
	return n.change("remove "+id, index, func() raft.IndexFuture {
		return n.raft.RemoveServer(raft.ServerID(id), index, changeTimeout)
	})
}

func (n *Node) change(what string, index uint64, begin func() raft.IndexFuture) error {
	if index == 0 {
		return fmt.Errorf("%s: %w: members unknown", what, ErrNotLeader)
	}
	err := begin().Error()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%s: %w: %w", what, ErrUnknownOutcome, err)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%s: %w: %w", what, ErrNotLeader, err)
	default: // Nothing was written: the change was not enqueued, or the index was outdated.
		return fmt.Errorf("%s: %w", what, err)
	}
}
