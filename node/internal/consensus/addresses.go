package consensus

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// addressOverrides overrides the addresses in the Raft configuration for members that were found at
// a new address. The configuration itself cannot change without a leader. An override affects only
// where this node connects: votes and quorums count IDs, and every connection begins with the ID of
// its intended recipient.
type addressOverrides struct{ byID sync.Map }

// addressOverride is the override for one member. It applies only while the configuration still
// lists the member at its old address (from).
type addressOverride struct{ from, to raft.ServerAddress }

func (m *addressOverrides) address(id raft.ServerID, stored raft.ServerAddress) raft.ServerAddress {
	v, _ := m.byID.Load(id)
	if found, ok := v.(addressOverride); ok && found.from == stored {
		return found.to
	}
	return stored
}

// ForgetOutdatedAddress drops a member's address override once the member's address in the Raft
// configuration has changed. Otherwise the stale override would take effect again if the member
// later returned to its old address.
func (r *Raft) ForgetOutdatedAddress(s raft.Server) {
	m := &r.trans.overrides
	v, _ := m.byID.Load(s.ID)
	if found, ok := v.(addressOverride); ok && found.from != s.Address {
		m.byID.CompareAndDelete(s.ID, found)
	}
}

// Servers returns the newest configuration, with the current address of each member that has moved.
func (r *Raft) Servers() []raft.Server {
	list := slices.Clone(r.StoredServers())
	for i, s := range list {
		list[i].Address = r.AddressOf(s)
	}
	return list
}

// otherVoters returns the voters apart from this node and the given member, and the size of a
// majority of all voters.
func (r *Raft) otherVoters(without raft.ServerID) (voters []raft.Server, quorum int) {
	voters = slices.DeleteFunc(r.Servers(), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	quorum = len(voters)/2 + 1
	return slices.DeleteFunc(voters, func(s raft.Server) bool {
		return s.ID == without || string(s.ID) == r.cfg.ID
	}), quorum
}

func (r *Raft) isVoter() bool {
	return slices.ContainsFunc(r.StoredServers(), func(s raft.Server) bool {
		return string(s.ID) == r.cfg.ID && s.Suffrage == raft.Voter
	})
}

// StoredServers returns the newest configuration as it is in the log.
func (r *Raft) StoredServers() []raft.Server {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// AddressOf returns the address at which this node reaches a member of the configuration.
func (r *Raft) AddressOf(s raft.Server) raft.ServerAddress {
	return r.trans.overrides.address(s.ID, s.Address)
}

// UseAddress makes this node reach a member at another address, for as long as the configuration
// lists the member at the stored address.
func (r *Raft) UseAddress(id raft.ServerID, stored, address raft.ServerAddress) {
	r.trans.overrides.byID.Store(id, addressOverride{from: stored, to: address})
}

func (r *Raft) memberAddresses() []string {
	var list []string
	for _, s := range r.Servers() {
		list = append(list, string(s.Address))
	}
	return list
}
