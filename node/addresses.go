package node

import (
	"net"
	"slices"

	"github.com/hashicorp/raft"
)

// UseAddress makes this node reach a member at another address, until that member's address in the configuration changes or
// the process ends. The caller must have verified that the member answers at the address.
func (n *Node) UseAddress(m Member, address string) {
	stored := m.Address
	if m.Stored != "" {
		stored = m.Stored
	}
	n.raft.UseAddress(raft.ServerID(m.ID), raft.ServerAddress(stored), raft.ServerAddress(address))
}

// StoreAddress writes the address of a moved member into the configuration. See [Node.AddNonvoter] for the index and the
// errors.
//
// Raft rejects two members with the same address and changes one member at a time, so two members that swapped addresses would
// block each other. If the address is taken, StoreAddress therefore first stores an equivalent spelling with a zero before the
// port, such as host:08300. A later call stores the usual spelling.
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
