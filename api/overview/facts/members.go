package facts

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
)

// ElectionTime is longer than a normal leader election takes.
const ElectionTime = 5 * time.Second

// MaxLag is how many log entries a member may lag behind and still count as healthy. Some lag is
// normal under load.
const MaxLag = 1000

// These are names of readiness checks.
const (
	UnsealedCheck    = "unsealed"
	LeaderCheck      = "leader"
	ClusterCheck     = "cluster"
	DiskCheck        = "disk"
	DiskSpeedCheck   = "disk-speed"
	ClockCheck       = "clock"
	PodsCheck        = "pods"
	KeysCheck        = "key-encryption-keys"
	ProcessorCheck   = "processor"
	PeersCheck       = "peers"
	AuthoritiesCheck = "authorities"
	ChainCheck       = "chain"
)

func memberName(view *fsm.View, id string) string { return cmp.Or(view.Member(id).GetName(), id) }

func clusterFigures(view *fsm.View, status node.Status, reports map[string]MemberReport) wire.ClusterFigures {
	f := wire.ClusterFigures{
		Leader:  status.LeaderID,
		Term:    httpserver.Int(status.Term),
		Removed: status.Removed,
		Members: []wire.MemberFigures{},
		Backups: reports[status.LeaderID].Backups,
	}
	if status.Removed {
		// The node has no members of its own any more, and may not even be allowed to ask them.
		return f
	}
	if level := view.Meta().GetFeatureLevel(); reports[status.LeaderID].HoldsLevel && level < fsm.FeatureLevel {
		f.HeldFeatureLevel = int(level)
	}
	newest := uint64(0)
	for _, r := range reports {
		newest = max(newest, r.Applied)
	}
	status.Peers = slices.Clone(status.Peers)
	for i := range status.Peers {
		p := &status.Peers[i]
		r := reports[p.ID]
		p.Silent = p.Silent || r.Unreachable
		if p.Silent {
			p.Lag = -1
		} else if r.ID != "" {
			p.Lag = httpserver.Int(newest - r.Applied)
			p.DiskHangs = r.DiskHangs
			p.Sealed = r.Failing[UnsealedCheck] != ""
		}
		state := memberState(*p, status.LeaderID)
		if state == wire.MemberStateInSync && r.Failing[node.CommitsCheck] != "" {
			state = wire.MemberStateLagging
		}
		if status.LinkIsBroken(status.NodeID, p.ID) && !status.IsLeader {
			// The leader reaches the member, so for the tolerance only this link has failed.
			p.Silent = false
			p.Sealed = r.Failing[UnsealedCheck] != ""
		}
		f.Members = append(f.Members, wire.MemberFigures{
			ID:                 p.ID,
			Name:               memberName(view, p.ID),
			Voter:              p.Voter,
			State:              state,
			Lag:                p.Lag,
			Heard:              r.ReceivedAt,
			Version:            r.Version,
			DiskFreeBytes:      httpserver.Int(r.DiskFree),
			DiskTotalBytes:     httpserver.Int(r.DiskTotal),
			SnapshotAt:         r.Snapshot,
			CertificateExpires: r.CertificateExpires,
		})
	}
	slices.SortFunc(f.Members, func(a, b wire.MemberFigures) int { return cmp.Compare(a.Name, b.Name) })
	f.FailureTolerance = status.FailureTolerance()
	return f
}

func memberState(p node.Peer, leader string) wire.MemberState {
	switch {
	case p.ID == leader:
		return wire.MemberStateLeader
	case p.Silent:
		return wire.MemberStateUnreachable
	case p.Sealed:
		return wire.MemberStateSealed
	case !p.Voter:
		return wire.MemberStateJoining
	case leader == "":
		return wire.MemberStateNoLeader
	case p.Lag < 0:
		return wire.MemberStateUnknown
	case p.Lag > MaxLag, p.DiskHangs:
		return wire.MemberStateLagging
	}
	return wire.MemberStateInSync
}
