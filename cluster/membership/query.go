package membership

import (
	"context"
	"sync"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// queriesPerConnection is the number of status queries that reuse one connection, which saves most
// TLS handshakes. The connection is then replaced, because only a new connection shows that a
// member's address and certificate work.
const queriesPerConnection = 10

// queryMembers periodically asks the other members for their status. Each node records each
// member's applied index and health. Every node also learns from the answers whether it has missed
// a restore from a backup. Followers cannot leave that check to the leader, which may run an older
// version that lacks the check.
func queryMembers(ctx context.Context, p *peerProtocol) error {
	defer p.queryClient.CloseIdleConnections()
	for round := 1; ; round++ {
		p.queryAll(ctx)
		if round%queriesPerConnection == 0 {
			p.queryClient.CloseIdleConnections()
		}
		if err := sleep.For(ctx, queryInterval); err != nil {
			return err
		}
	}
}

// queryAll queries the other members concurrently, so that an unreachable member does not delay the
// others.
func (p *peerProtocol) queryAll(ctx context.Context) {
	status := p.node.Status()
	var requests sync.WaitGroup
	for _, peer := range status.Peers {
		if peer.ID != status.NodeID {
			requests.Go(func() { p.queryMember(ctx, peer) })
		}
	}
	requests.Wait()
}

func (p *peerProtocol) queryMember(ctx context.Context, peer node.Peer) {
	ctx, cancel := context.WithTimeout(ctx, queryInterval)
	defer cancel()
	id, err := askIdentity(ctx, p.queryClient, peer.Raft)
	if err == nil {
		p.recordRestore(peer, id)
	}
	if err != nil || id.ID != peer.ID {
		p.node.RecordNoAnswer(peer.ID)
		return
	}
	p.node.RecordReport(peer.ID, node.MemberReport{
		Applied:      id.Applied,
		Sealed:       id.Sealed,
		LowDisk:      id.LowDisk,
		DiskHangs:    id.DiskHangs,
		SlowDisk:     id.SlowDisk,
		Unfit:        id.Unfit,
		FeatureLevel: id.FeatureLevel,
		Mark:         id.Mark,
	})
}

// refreshAlive queries all members to find out which are reachable. The leader's last reports can
// be a second old, and a new leader may have none.
func (p *peerProtocol) refreshAlive(ctx context.Context, view *leaderView) {
	ctx, cancel := context.WithTimeout(ctx, queryInterval)
	defer cancel()
	var mu sync.Mutex
	var requests sync.WaitGroup
	alive := map[string]bool{p.node.ID(): true}
	for _, m := range view.config.Members {
		requests.Go(func() {
			if id, err := p.fetchIdentity(ctx, m.Address); err == nil && id.ID == m.ID && !id.DiskHangs {
				mu.Lock()
				defer mu.Unlock()
				alive[m.ID] = true
			}
		})
	}
	requests.Wait()
	view.alive = alive
}

// recordRestore records the latest restore from a backup that another member knows of. The argument
// id is that member's answer to a status query.
//
// The answer is trusted if it has either the expected node ID or this cluster's ID. Requiring both
// would be too strict: a restore replaces the cluster ID with the backup's, and a node that
// replaces a lost member has a new node ID.
func (p *peerProtocol) recordRestore(peer node.Peer, id Identity) {
	if id.ID != peer.ID && (id.ClusterID == "" || id.ClusterID != p.node.ClusterID()) {
		return
	}
	if err := p.node.RecordRestore(id.ID, id.Restore); err != nil {
		p.log.Error("cannot record restore", "error", err)
	}
}
