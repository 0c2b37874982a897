package membership

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestRunningHashIsDecidedByTheMajority(t *testing.T) {
	t.Parallel()
	at := func(index uint64, hash string) *fsmpb.Mark { return &fsmpb.Mark{Index: index, Hash: []byte(hash)} }
	for name, tc := range map[string]struct {
		own       *fsmpb.Mark
		members   []*fsmpb.Mark // voters' marks
		learners  []*fsmpb.Mark
		want      *fsmpb.Mark
		undecided string
	}{
		"no mark yet":        {nil, []*fsmpb.Mark{nil, nil, nil}, nil, nil, ""},
		"all agree":          {at(7, "a"), []*fsmpb.Mark{at(7, "a"), at(7, "a"), at(7, "a")}, nil, at(7, "a"), ""},
		"one is behind":      {at(7, "a"), []*fsmpb.Mark{at(7, "a"), at(7, "a"), at(5, "x")}, nil, at(7, "a"), ""},
		"one differs":        {at(7, "a"), []*fsmpb.Mark{at(7, "a"), at(7, "b"), at(7, "a")}, nil, at(7, "a"), ""},
		"the leader differs": {at(7, "b"), []*fsmpb.Mark{at(7, "b"), at(7, "a"), at(7, "a")}, nil, at(7, "a"), ""},
		"one differs, one is unreachable": {
			at(7, "a"), []*fsmpb.Mark{at(7, "a"), at(7, "b"), nil}, nil, nil, "before entry 7 n1 has 61 n2 has 62",
		},
		"too few answers": {at(7, "a"), []*fsmpb.Mark{at(7, "a"), nil, nil}, nil, nil, ""},
		"non-voting members do not count": {
			at(7, "a"), []*fsmpb.Mark{at(7, "a"), nil, nil}, []*fsmpb.Mark{at(7, "a"), at(7, "a")}, nil, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var list []node.Peer
			for i, m := range tc.members {
				list = append(list, node.Peer{ID: "n" + string(rune('1'+i)), Voter: true, Mark: m})
			}
			for _, m := range tc.learners {
				list = append(list, node.Peer{ID: "l", Mark: m})
			}
			got, undecided := majorityMark(tc.own, list)
			require.Equal(t, tc.want.GetIndex(), got.GetIndex())
			require.Equal(t, string(tc.want.GetHash()), string(got.GetHash()))
			require.Equal(t, tc.undecided, undecided)
		})
	}
}

func TestCommonFeatureLevel(t *testing.T) {
	t.Parallel()
	require.Zero(t, commonFeatureLevel(nil))
	require.Equal(t, uint32(2),
		commonFeatureLevel([]node.Peer{{FeatureLevel: 3}, {FeatureLevel: 2}, {FeatureLevel: 2}}))
	require.Zero(t, commonFeatureLevel([]node.Peer{{FeatureLevel: 3}, {}}),
		"one has an old version, or has not reported")
}

// A script that waits for readiness, as helm does, can use every command at once.
func TestNewClusterIsReadyOnlyAtItsFeatureLevel(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		for _, p := range list {
			p.up()
		}
		for _, p := range list {
			eventually(t, p.name+" is ready", func() bool {
				return !slices.ContainsFunc(p.node.Checks(), func(c node.Check) bool { return !c.OK })
			})
			require.EqualValues(t, fsm.FeatureLevel, p.node.View().Meta().GetFeatureLevel(), p.name)
		}
	})
}

func TestNewClusterWaitsForASlowMembersLevel(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		var servers []raft.Server
		for _, p := range list {
			p.open()
			servers = append(servers, raft.Server{
				ID:      raft.ServerID(p.node.ID()),
				Address: raft.ServerAddress(p.address),
			})
		}
		list[2].down()
		require.NoError(t, list[0].node.Bootstrap(servers))
		list[0].start()
		list[1].start()
		eventually(t, "the elected node waits", func() bool {
			return slices.ContainsFunc(list[:2], func(p *testNode) bool {
				return p.journal.Has("has not reported its feature level")
			})
		})
		never(t, func() bool { return list[0].node.Leads() || list[1].node.Leads() }, firstLevelWait/10, checkInterval)
		list[2].up()
		eventually(t, "a member is recorded", func() bool { return len(apiURLsOf(list[0])) > 0 })
		require.EqualValues(t, fsm.FeatureLevel, list[0].node.View().Meta().GetFeatureLevel())
	})
}

func TestMembersAreComparedAfterRaisingTheLevel(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		for _, p := range list {
			p.up()
		}
		lead := leader(t, list...)
		for _, p := range list {
			eventually(t, "the level on "+p.name, func() bool {
				return p.node.View().Meta().GetFeatureLevel() == fsm.FeatureLevel
			})
		}
		eventually(t, "a comparison", func() bool {
			for _, p := range list {
				if p.journal.Has("members compared") {
					return true
				}
			}
			return false
		})
		require.NotEmpty(t, lead.node.View().Meta().GetRunningHash())
	})
}

// The last changes before a quiet time are compared too, and then the log stops growing.
func TestRunningHashCoversAllEntriesWhenIdle(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		for _, p := range list {
			p.up()
		}
		lead := leader(t, list...)
		eventually(t, "the level", func() bool { return lead.node.View().Meta().GetFeatureLevel() == fsm.FeatureLevel })
		report := new(Report)
		c := new(hashComparison)
		changed := lead.node.View().Meta().GetAppliedIndex()
		eventually(t, "a round that logs nothing, with all entries compared", func() bool {
			lead = leader(t, list...)
			p := newPeerProtocol(Config{
				Node:   lead.node,
				Link:   lead.link,
				Report: report,
				Logger: slog.New(slog.DiscardHandler),
			})
			before := lead.node.View().Meta().GetAppliedIndex()
			c.waits = 0 // rounds are faster here than the members' reports
			err := p.compareHashes(t.Context(), lead.node.Status(), c)
			return err == nil && before == c.idleIndex && before == lead.node.View().Meta().GetAppliedIndex()
		})
		require.GreaterOrEqual(t, testutil.ToFloat64(report.Metrics()), float64(changed),
			"that entry can be a checkpoint")
	})
}

// An unreachable member may have an old version.
func TestFeatureLevelWaitsForAllMembers(t *testing.T) {
	t.Parallel()
	members := []node.Peer{{FeatureLevel: 15}, {FeatureLevel: 14}, {FeatureLevel: 15}}
	require.EqualValues(t, 14, new(peerProtocol).allowedLevel(members))
	require.EqualValues(t, 13, (&peerProtocol{maxLevel: 13}).allowedLevel(members))
	require.Zero(t, new(peerProtocol).allowedLevel(append(members, node.Peer{})))
}

func TestDivergedMembersWithoutMajorityAreNotReady(t *testing.T) {
	t.Parallel()
	r := &Report{}
	r.setReason("")
	require.True(t, r.Check().OK)
	r.setDivergence("n1 has 61, n2 has 62")
	require.False(t, r.Check().OK)
	require.Contains(t, r.Check().Detail, "n2 has 62")
	r.setDivergence("")
	require.True(t, r.Check().OK)
}
