package membership

import (
	"context"
	"sync"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// queryMembers queries the other members: every node for their last restore, the leader also for their
// applied index and health. Followers do not rely on the leader, which may have an older version.
func queryMembers(ctx context.Context, p *peers) error {
	for {
		status := p.node.Status()
		var asked sync.WaitGroup // concurrently, so that an unreachable member delays no other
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

// noteRestore records the last restore of the node at a member's address, unless it is unrelated. One of
// the IDs can differ: a restore gives members the backup's cluster ID, and new nodes can replace lost ones.
func (p *peers) noteRestore(peer node.Peer, id Identity) {
	if id.ID != peer.ID && (id.ClusterID == "" || id.ClusterID != p.node.ClusterID()) {
		return
	}
	if err := p.node.RecordRestore(id.ID, id.Restore); err != nil {
		p.log.Error("cannot record restore", "error", err)
	}
}
