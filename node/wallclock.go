package node

import "github.com/keysteward/keysteward/node/internal/wallclock"

// WallClockPath is the URL path on the Raft port at which [Node.WallClock] must be served.
const WallClockPath = wallclock.Path

// WallClock returns the comparison of the voters' wall clocks. Like [Freshness], it needs a caller
// that runs and serves it. From then on, a node whose clock is outvoted avoids leading, and dates
// log entries by the time of the others.
func (n *Node) WallClock() *wallclock.Clock { return n.wallClock }

// otherVoters returns their addresses by ID, or nil if this node is not in a cluster yet.
func (n *Node) otherVoters() map[string]string {
	peers := n.Status().Peers
	if len(peers) == 0 {
		return nil
	}
	voters := make(map[string]string)
	for _, p := range peers {
		if p.Voter && p.ID != n.ID() {
			voters[p.ID] = p.Raft
		}
	}
	return voters
}
