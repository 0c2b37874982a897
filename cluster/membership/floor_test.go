package membership

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestFloorNeedsAMajorityOfTheVoters(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		voters, others []uint32
		want           bool
	}{
		"a single node":          {[]uint32{15}, nil, true},
		"two of three":           {[]uint32{15, 15, 7}, nil, true},
		"0.12.0 counts":          {[]uint32{15, 14, 0}, nil, true},
		"one of three":           {[]uint32{15, 13, 0}, nil, false},
		"two of four":            {[]uint32{15, 15, 13, 13}, nil, false},
		"two of five":            {[]uint32{15, 15, 13, 13, 0}, nil, false},
		"three of five":          {[]uint32{15, 15, 15, 13, 0}, nil, true},
		"new non-voters":         {[]uint32{15, 13, 13}, []uint32{15, 15}, false},
		"old or dead non-voters": {[]uint32{15}, []uint32{13, 0}, true},
	} {
		var members []node.Peer
		for i, level := range slices.Concat(tc.voters, tc.others) {
			members = append(members, node.Peer{Voter: i < len(tc.voters), FeatureLevel: level})
		}
		require.Equal(t, tc.want, checkMajoritySupportsFloor(members) == nil, name)
	}
}

func (p *testNode) level() uint32 { return p.node.View().Meta().GetFeatureLevel() }

// oldCluster returns a cluster at level 7. Its nodes have no membership, so they know no floor and
// report no level.
func oldCluster(t *testing.T, names ...string) []*testNode {
	t.Helper()
	list := testNodes(t, names...)
	var servers []raft.Server
	for _, p := range list {
		p.open()
		p.node.Start()
		servers = append(servers, raft.Server{ID: raft.ServerID(p.node.ID()), Address: raft.ServerAddress(p.address)})
	}
	require.NoError(t, list[0].node.Bootstrap(servers))
	lead := leader(t, list...)
	require.NoError(t, lead.node.RaiseFeatureLevel(t.Context(), fsm.GateLevel))
	_, err := lead.node.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.SetMember{
		Member: &fsmpb.Member{NodeId: lead.node.ID(), RaftAddress: lead.address, ApiUrl: lead.api},
	}))
	require.NoError(t, err)
	return list
}

// upgrade restarts a node of an [oldCluster] with a membership. worked is set if a controller runs
// below the floor.
func (p *testNode) upgrade(worked *atomic.Bool) {
	p.t.Helper()
	p.down()
	p.open()
	p.start(node.ControllerFunc("witness", func(ctx context.Context, s *node.Session) error {
		worked.CompareAndSwap(false, s.View().Meta().GetFeatureLevel() < node.MinFeatureLevel)
		<-ctx.Done()
		return nil
	}))
}

func TestOnlyAMajorityRaisesAnOldClusterToTheFloor(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := oldCluster(t, "n1", "n2", "n3", "n4", "n5")
		var worked atomic.Bool
		for _, p := range list[:2] {
			p.upgrade(&worked)
		}
		first := list[0]
		eventually(t, "a new member is elected, and says what to do", func() bool {
			_ = leader(t, list[2:]...).node.TransferLeadership(t.Context(),
				func(id string) bool { return id == first.node.ID() })
			return first.journal.Has("stop all members and start them with this version, or upgrade to 0.12.0 first")
		})
		old := leader(t, list[2:]...)
		never(t, func() bool { return first.node.Leads() || old.level() != fsm.GateLevel }, 10*time.Second, time.Second)
		require.ErrorIs(t, first.node.BelowFloor(), node.ErrBelowFloor)
		require.ErrorContains(t, first.node.BelowFloor(), "stop all members")
		require.True(t, slices.ContainsFunc(first.node.Checks(),
			func(c node.Check) bool { return c.Name == node.FloorCheck && !c.OK }))

		// The old leader keeps running, so a new member has to replace it.
		third := list[2+slices.IndexFunc(list[2:], func(p *testNode) bool { return !p.node.Leads() })]
		third.upgrade(&worked)
		eventually(t, "the floor", func() bool { return first.level() == node.MinFeatureLevel })
		require.NoError(t, first.node.BelowFloor())

		for _, p := range list[2:] {
			if p != third {
				p.upgrade(&worked)
			}
		}
		eventually(t, "the highest level", func() bool { return first.level() == fsm.FeatureLevel })
		require.False(t, worked.Load(), "a controller ran below the floor")
	})
}

func TestSealedMemberCountsButDoesNotRaiseTheLevel(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := oldCluster(t, "n1", "n2", "n3")
		list[2].down()
		for _, p := range list[:2] {
			p.sealer.sealed.Store(true)
			p.upgrade(new(atomic.Bool))
		}
		never(t, func() bool { return list[0].level() > fsm.GateLevel }, 10*time.Second, time.Second)
		require.ErrorContains(t, list[0].node.BelowFloor(), "sealed")
		list[1].sealer.sealed.Store(false)
		eventually(t, "the floor", func() bool { return list[0].level() == node.MinFeatureLevel })
	})
}

func TestMemberWithoutLeaderDoesNotAdviseToStopTheOthers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := oldCluster(t, "n1", "n2", "n3")
		alone := leader(t, list...)
		require.NoError(t, alone.node.Snapshot())
		for _, p := range list {
			if p != alone {
				p.down()
			}
		}
		alone.upgrade(new(atomic.Bool))
		require.ErrorContains(t, alone.node.BelowFloor(), "has not caught up")
		require.NotContains(t, alone.node.BelowFloor().Error(), "stop all")
	})
}

func TestSingleOldNodeGoesStraightToTheHighestLevel(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		only := oldCluster(t, "n1")[0]
		only.upgrade(new(atomic.Bool))
		require.EqualValues(t, fsm.FeatureLevel, leader(t, only).level())
	})
}
