package membership

import (
	"slices"

	"github.com/keysteward/keysteward/node"
)

// PeersCheck returns the check named "peers". It fails if this member could not find its cluster
// after the loss of its disk, because neither its --peers nor their series has the address of
// another member. The check must not affect readiness.
func (c *Cluster) PeersCheck() node.Check {
	p := c.protocol
	check := node.Check{Name: "peers", OK: true}
	config, _ := p.node.Configuration() // It has no members while the node closes.
	self, _ := config.Find(p.node.ID())
	others := config.Without(self.ID).Members
	if !self.Voter || len(others) == 0 || slices.ContainsFunc(others, p.isListed) {
		return check
	}
	check.OK = false
	check.Detail = "--peers lists no other member of the cluster: restart this node with --peers " +
		fittingPeers(config)
	return check
}

// isListed reports whether a node with this --peers and an empty data folder would ask m to join.
func (p *peerProtocol) isListed(m node.Member) bool {
	if address, _ := p.listedUnderAlias.Load(m.ID); address == m.Address {
		return true
	}
	asked := slices.Concat(p.initialMembers, p.pattern.possibleMembers(p.initialMembers, 0))
	return slices.ContainsFunc(asked, func(peer Peer) bool { return peer.Raft == m.Address })
}

// fittingPeers returns the value of --peers that has exactly the members.
func fittingPeers(config node.Configuration) string {
	var peers []Peer
	for _, m := range config.Members {
		peers = append(peers, Peer{Name: m.Name(), Raft: m.Address})
	}
	slices.SortFunc(peers, byOrdinal)
	return formatPeers(peers)
}
