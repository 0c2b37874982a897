package membership

import (
	"context"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// queriesPerConnection is the number of status queries that reuse one connection, which saves most
// TLS handshakes. The connection is then replaced, because only a new connection shows that a
// member's address and certificate work.
const queriesPerConnection = 10

// queryMembers periodically asks the other members for their status. Each node records each
// member's applied index and health. Every node also learns from the answers whether it has missed
// a restore from a backup. Followers cannot leave that check to the leader, which may have missed
// the restore too.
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
	p.node.UpdateBrokenLinks()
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
		Reaches:      id.Reaches,
	})
}

// refreshAlive queries all members to find out which are reachable or sealed, and which reach each
// other. The leader's last reports can be a second old, and a new leader may have none.
func (p *peerProtocol) refreshAlive(ctx context.Context, view *leaderView) {
	ctx, cancel := context.WithTimeout(ctx, queryInterval)
	defer cancel()
	var mu sync.Mutex
	var requests sync.WaitGroup
	alive := map[string]bool{p.node.ID(): true}
	sealed := make(map[string]bool)
	reaches := make(map[string]string)
	for _, m := range view.config.Members {
		requests.Go(func() {
			if id, err := p.fetchIdentity(ctx, m.Address); err == nil && id.ID == m.ID && !id.DiskHangs {
				mu.Lock()
				defer mu.Unlock()
				alive[m.ID] = true
				sealed[m.ID] = id.Sealed
				reaches[m.ID] = id.Reaches
			}
		})
	}
	requests.Wait()
	view.alive = alive
	view.sealed = sealed
	view.brokenLinks = node.FindBrokenLinks(view.config.Members, "", reaches)
}

// awaitLinks refreshes the view until no link seems broken, but for at most [node.LinkGrace]. The
// others may not have polled a member yet that has just started or joined.
func (p *peerProtocol) awaitLinks(ctx context.Context, view *leaderView) error {
	began := time.Now()
	for len(view.brokenLinks) > 0 && time.Since(began) < node.LinkGrace {
		if err := sleep.For(ctx, reconcileInterval); err != nil {
			return err
		}
		p.refreshAlive(ctx, view)
	}
	return nil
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
