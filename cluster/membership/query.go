package membership

import (
	"context"
	"sync"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// queryMembers periodically queries the other members. Every node records their last restore, and the leader also records
// their applied index and health. Followers ask for themselves, because the leader may run an older version that does not
// track missed restores.
func queryMembers(ctx context.Context, p *peers) error {
	for {
		status := p.node.Status()
		// The queries run concurrently, so that an unreachable member does not delay the others.
		var asked sync.WaitGroup
		for _, peer := range status.Peers {
			if peer.ID != status.NodeID {
				asked.Go(func() { p.queryMember(ctx, peer, status.IsLeader) })
			}
		}
		asked.Wait()
		if err := sleep.For(ctx, queryInterval); err != nil {
			return err
		}
	}
}

func (p *peers) queryMember(ctx context.Context, peer node.Peer, leads bool) {
	ctx, cancel := context.WithTimeout(ctx, queryInterval)
	defer cancel()
	id, err := p.identity(ctx, peer.Raft)
	if err == nil {
		p.noteRestore(peer, id)
	}
	switch {
	case !leads:
	case err == nil && id.ID == peer.ID:
		p.node.RecordReport(peer.ID, node.MemberReport{
			Applied: id.Applied, Sealed: id.Sealed, LowDisk: id.LowDisk, Unfit: id.Unfit, FeatureLevel: id.FeatureLevel, Mark: id.Mark,
		})
	default:
		p.node.RecordNoAnswer(peer.ID)
	}
}

// noteRestore records the last restore of the node that answered at a member's address. That node must have either the
// member's node ID or this cluster's ID. One match is enough: a restore changes the cluster ID to that of the backup, and a
// node that replaces a lost member has a new node ID.
func (p *peers) noteRestore(peer node.Peer, id Identity) {
	if id.ID != peer.ID && (id.ClusterID == "" || id.ClusterID != p.node.ClusterID()) {
		return
	}
	if err := p.node.RecordRestore(id.ID, id.Restore); err != nil {
		p.log.Error("cannot record restore", "error", err)
	}
}
