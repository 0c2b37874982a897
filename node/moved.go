package node

import (
	"net"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// moves are the addresses at which members were found instead of those in the Raft configuration, which cannot change
// without a leader. They decide only where this node connects to: votes and quorums count IDs, and a connection names
// the ID that it is for.
type moves struct{ byID sync.Map }

// move applies while the configuration has the address from.
type move struct{ from, to raft.ServerAddress }

func (m *moves) address(id raft.ServerID, stored raft.ServerAddress) raft.ServerAddress {
	v, _ := m.byID.Load(id)
	if found, ok := v.(move); ok && found.from == stored {
		return found.to
	}
	return stored
}

// forgetOutdated drops a move once the configuration has changed, so that it does not apply again if the member returns.
func (m *moves) forgetOutdated(s raft.Server) {
	v, _ := m.byID.Load(s.ID)
	if found, ok := v.(move); ok && found.from != s.Address {
		m.byID.CompareAndDelete(s.ID, found)
	}
}

// servers returns the newest configuration, with the addresses at which members are now.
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

// UseAddress makes this node reach a member at another address, until the configuration's address of that member
// changes or the process ends. The caller has verified that the member is there.
func (n *Node) UseAddress(m Member, address string) {
	stored := m.Address
	if m.Stored != "" {
		stored = m.Stored
	}
	n.trans.moves.byID.Store(raft.ServerID(m.ID), move{from: raft.ServerAddress(stored), to: raft.ServerAddress(address)})
}

// StoreAddress writes the address of a moved member into the configuration; otherwise it is like [Node.AddNonvoter].
//
// Raft allows no two members at one address and changes one at a time, so members that swapped their addresses would
// block each other. The first one gets its address with a zero before the port, which reaches it too, and the usual
// form in a later call.
func (n *Node) StoreAddress(m Member, index uint64) (changed bool, err error) {
	address := m.Address
	if slices.ContainsFunc(n.storedServers(), func(s raft.Server) bool { return string(s.Address) == address }) {
		host, port, _ := net.SplitHostPort(address)
		address = net.JoinHostPort(host, "0"+port)
	}
	if address == m.Stored {
		return false, nil
	}
	if err := n.AddNonvoter(m.ID, address, index); err != nil { // a voter stays one
		return false, err
	}
	n.UseAddress(Member{ID: m.ID, Address: address}, m.Address)
	return true, nil
}
