package node

import "github.com/keysteward/keysteward/node/internal/wallclock"

// WallClockPath is the URL path on the Raft port at which [Node.WallClock] must be served.
const WallClockPath = wallclock.Path

// WallClock returns the comparison of the voters' wall clocks. As with [Freshness], the caller must
// run it and serve it. Once it runs, a node whose clock is outvoted (a majority of the voters
// agrees on a different time) avoids leading, and stamps log entries with the other voters' time.
func (n *Node) WallClock() *wallclock.Clock { return n.wallClock }

// otherVoters returns the Raft addresses of the other voters by ID, or nil if this node is not in a
// cluster yet.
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
