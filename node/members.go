package node

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/datadir"
)

// Configuration is the Raft configuration as this node knows it. It may not be committed
// yet, and other nodes may know a different configuration.
type Configuration struct {
	// Index is the log index of the newest committed configuration, or 0 if this node does not
	// lead. Callers pass Index to a membership change, which then fails if the configuration has
	// changed in the meantime.
	Index   uint64
	Members []Member
}

// Member is a server of the Raft configuration.
type Member struct {
	ID string
	// Address has the form host:port.
	Address string
	Voter   bool
	// Stored is normally empty. If the member has moved (see [Node.UseAddress]), Address is its new
	// address, and Stored is the old one that the Raft configuration still contains.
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
	remaining := Configuration{Index: c.Index}
	for _, m := range c.Members {
		if m.ID != id {
			remaining.Members = append(remaining.Members, m)
		}
	}
	return remaining
}

// Configuration returns the newest configuration. It has no members until the node is part of a
// cluster.
//
// The Raft library does not return the index of a configuration, so Index is the index of the
// newest committed configuration. Index is read before Members, so it can be outdated but never too
// new. A membership change with an outdated index fails safely.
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

// AddNonvoter adds a non-voting member if the configuration still has the given index. Adding a
// member twice has no effect. The error wraps [ErrUnknownOutcome] if the member may have been
// added. After any other error nothing was changed; the error wraps [ErrNotLeader] if this node
// does not lead.
func (n *Node) AddNonvoter(id, address string, index uint64) error {
	return n.changeMembers("add "+id, index, func() raft.IndexFuture {
		return n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), index, changeTimeout)
	})
}

// Promote makes a member a voter. See [Node.AddNonvoter] for the index and the errors. The member
// should have caught up, since the quorum may depend on it immediately.
func (n *Node) Promote(id, address string, index uint64) error {
	return n.changeMembers("promote "+id, index, func() raft.IndexFuture {
		return n.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), index, changeTimeout)
	})
}

// Remove removes a member. See [Node.AddNonvoter] for the index and the errors. The caller must
// check that the remaining members have a quorum.
func (n *Node) Remove(id string, index uint64) error {
	return n.changeMembers("remove "+id, index, func() raft.IndexFuture {
		return n.raft.RemoveServer(raft.ServerID(id), index, changeTimeout)
	})
}

func (n *Node) changeMembers(what string, index uint64, begin func() raft.IndexFuture) error {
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

// MembershipCode says why a membership change or a leadership transfer failed. The values are
// stable.
type MembershipCode string

// These are the codes of a [MembershipError].
const (
	// NotMember means that the cluster has no such member.
	NotMember MembershipCode = "not-a-member"
	// QuorumAtRisk means that too few of the remaining voters are reachable to form a majority.
	QuorumAtRisk MembershipCode = "quorum-at-risk"
	// LessTolerant means that the cluster would tolerate fewer failures, and that the change was
	// not forced.
	LessTolerant MembershipCode = "less-tolerant"
	// CannotJoin means that the node cannot join in its present state.
	CannotJoin MembershipCode = "not-let-in"
	// NotCaughtUp means that the member is not ready to vote.
	NotCaughtUp MembershipCode = "not-caught-up"
	// CannotLead means that leadership could not be transferred to the named voter or, if none was
	// named, to any voter.
	CannotLead MembershipCode = "can-not-lead"
	// MembersBusy means that another configuration change was made at the same time. The request
	// can be repeated.
	MembersBusy MembershipCode = "members-busy"
)

// MembershipError says that a membership change or a leadership transfer failed. Detail tells the
// operator why, and what to do.
type MembershipError struct {
	Code   MembershipCode
	Detail string
}

// Error implements error.
func (k *MembershipError) Error() string { return string(k.Code) + ": " + k.Detail }

// MembershipErrorf returns a [MembershipError].
func MembershipErrorf(code MembershipCode, format string, args ...any) error {
	return &MembershipError{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// Requester is the operator who requested a change, for the audit record.
type Requester struct {
	Caller    *fsmpb.Caller
	RequestID string
}

// UseAddress makes this node reach a member at another address, until that member's address in the
// configuration changes or the process ends. The caller must have verified that the member answers
// at the address.
func (n *Node) UseAddress(m Member, address string) {
	stored := m.Address
	if m.Stored != "" {
		stored = m.Stored
	}
	n.raft.UseAddress(raft.ServerID(m.ID), raft.ServerAddress(stored), raft.ServerAddress(address))
}

// StoreAddress writes the address of a moved member into the configuration. See [Node.AddNonvoter]
// for the index and the errors.
//
// Raft rejects two members with the same address and changes one member at a time, so two members
// that swapped addresses would block each other. If the address is taken, StoreAddress therefore
// first stores an equivalent spelling with a zero before the port, such as host:08300. A later call
// stores the usual spelling.
func (n *Node) StoreAddress(m Member, index uint64) (changed bool, err error) {
	address := m.Address
	if slices.ContainsFunc(n.raft.StoredServers(), func(s raft.Server) bool { return string(s.Address) == address }) {
		host, port, _ := net.SplitHostPort(address)
		address = net.JoinHostPort(host, "0"+port)
	}
	if address == m.Stored {
		return false, nil
	}
	// For an existing voter, AddNonvoter changes only the address.
	if err := n.AddNonvoter(m.ID, address, index); err != nil {
		return false, err
	}
	n.UseAddress(Member{ID: m.ID, Address: address}, m.Address)
	return true, nil
}

// ClusterID returns the ID of the cluster that the node belongs to or is joining. The ID is known
// even before the log is applied. It is empty on a new node, and before the cluster's first
// leadership session.
func (n *Node) ClusterID() string {
	if id := n.View().Meta().GetClusterId(); id != "" {
		return id
	}
	id, _ := n.folder.Cluster()
	return id
}

// Joining reports whether the node has asked to join its cluster and does not vote yet.
func (n *Node) Joining() bool {
	_, joining := n.folder.Cluster()
	return joining
}

// RecordJoining stores on disk which cluster the node is joining.
func (n *Node) RecordJoining(clusterID string) error {
	return n.folder.RecordJoining(clusterID)
}

// RecordJoined stores on disk that the node has finished joining and is now a voter.
func (n *Node) RecordJoined() error { return n.folder.RecordCluster(n.ClusterID()) }
