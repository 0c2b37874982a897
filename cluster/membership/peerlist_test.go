package membership

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func removeMember(t *testing.T, p *testNode, list ...*testNode) {
	t.Helper()
	id := p.node.ID()
	require.NoError(t, withLeader(t, list, func(l *testNode) error {
		return l.cluster.Remove(t.Context(), alice(), id, true)
	}))
	p.down()
}

func TestOutdatedPeersAreReportedWithARemedy(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "first", "east", "south", "west")
		for _, p := range list {
			p.peers = p.peers[:1]
		}
		first := list[0]
		bootstrapAll(t, list[:1])
		require.True(t, first.cluster.PeersCheck().OK, "a cluster of one")
		for _, p := range list[1:] {
			p.up()
			require.True(t, p.cluster.PeersCheck().OK, "no member yet")
			require.NoError(t, withLeader(t, list[:1], func(l *testNode) error {
				return errorOnly(l.cluster.Join(t.Context(), alice(), p.address))
			}))
		}
		requireMembers(t, list...)
		require.False(t, first.cluster.PeersCheck().OK, "it lists only itself")
		east := list[1]
		require.True(t, east.cluster.PeersCheck().OK)

		removeMember(t, first, list...)
		requireMembers(t, list[1:]...)
		check := east.cluster.PeersCheck()
		require.False(t, check.OK)
		_, advised, _ := strings.Cut(check.Detail, "with --peers ")
		require.Equal(t, "east="+east.address+",west="+list[3].address+",south="+list[2].address, advised)

		east.down()
		require.NoError(t, os.RemoveAll(east.folder))
		requireMembershipError(t, withLeader(t, list[2:], func(l *testNode) error {
			return errorOnly(l.cluster.Join(t.Context(), alice(), east.address))
		}), node.CannotJoin, "--peers "+advised)
		east.peers = strings.Split(advised, ",")
		east.up()
		requireMembers(t, list[1:]...)
		require.True(t, east.cluster.PeersCheck().OK)
	})
}

func TestMemberOfTheSeriesKeepsPeersValid(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list, scale := reserveReplicas(t, 1, 2)
		bootstrapAll(t, list[:1])
		scale.replicas.Store(2)
		list[1].up()
		requireMembers(t, list...)
		require.True(t, list[0].cluster.PeersCheck().OK)
	})
}

func TestMemberUnderAnotherSpellingKeepsPeersValid(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "east", "west")
		bootstrapAll(t, list)
		east := list[0]
		alias := startFakeMember(t, `{"id":"`+list[1].node.ID()+`","raft":"`+list[1].address+`"}`)
		east.down()
		east.peers = []string{east.peers[0], "west=" + alias}
		east.up()
		eventually(t, "the alias counts", func() bool { return east.cluster.PeersCheck().OK })

		east.down()
		east.peers = []string{east.peers[0], "west=" + rafttest.Address()}
		east.up()
		never(t, func() bool { return east.cluster.PeersCheck().OK }, 4*discoveryInterval, discoveryInterval)
	})
}
