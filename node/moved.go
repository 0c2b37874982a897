package node

import (
	"net"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// moves overrides the addresses in the Raft configuration for members that were found at a new address. The configuration
// itself cannot change without a leader. An override affects only where this node connects: votes and quorums count IDs, and
// every connection begins with the ID of its intended recipient.
type moves struct{ byID sync.Map }

// move is the override for one member. It applies only while the configuration still lists the member at its old address
// (from).
type move struct{ from, to raft.ServerAddress }

func (m *moves) address(id raft.ServerID, stored raft.ServerAddress) raft.ServerAddress {
	v, _ := m.byID.Load(id)
	if found, ok := v.(move); ok && found.from == stored {
		return found.to
	}
	return stored
}

// forgetOutdated drops a member's address override once the member's address in the Raft configuration has changed. Otherwise
// the stale override would take effect again if the member later returned to its old address.
func (m *moves) forgetOutdated(s raft.Server) {
	v, _ := m.byID.Load(s.ID)
	if found, ok := v.(move); ok && found.from != s.Address {
		m.byID.CompareAndDelete(s.ID, found)
	}
}

// servers returns the newest configuration, with the current address of each member that has moved.
func (n *Node) servers() []raft.Server {
	list := slices.Clone(n.storedServers())
	for i, s := range list {
		list[i].Address = n.trans.moves.address(s.ID, s.Address)
	}
	return list
}

func (n *Node) storedServers() []raft.Server {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// UseAddress makes this node reach a member at another address, until that member's address in the configuration changes or
// the process ends. The caller must have verified that the member answers at the address.
func (n *Node) UseAddress(m Member, address string) {
	stored := m.Address
	if m.Stored != "" {
		stored = m.Stored
	}
	n.trans.moves.byID.Store(raft.ServerID(m.ID), move{from: raft.ServerAddress(stored), to: raft.ServerAddress(address)})
}

// StoreAddress writes the address of a moved member into the configuration. See [Node.AddNonvoter] for the index and the
// errors.
//
// Raft rejects two members with the same address and changes one member at a time, so two members that swapped addresses would
// block each other. If the address is taken, StoreAddress therefore first stores an equivalent spelling with a zero before the
// port, such as host:08300. A later call stores the usual spelling.
func (n *Node) StoreAddress(m Member, index uint64) (changed bool, err error) {
	address := m.Address
	if slices.ContainsFunc(n.storedServers(), func(s raft.Server) bool { return string(s.Address) == address }) {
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
