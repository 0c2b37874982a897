package membership

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

func TestObjectionOfAnyInitialMemberPreventsBootstrap(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		objector := list[2]
		objector.objection = errors.New("wrong CA")
		for _, p := range list {
			p.up()
		}
		requireWaits(t, list[0], "n3 refuses: wrong CA")
		require.ErrorContains(t, <-objector.done, "cannot bootstrap a cluster: wrong CA")
		objector.stop()
		objector.stop = nil
		require.False(t, list[0].node.HasState())
	})
}

func TestObjectionDoesNotPreventReplacingDisk(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		for _, p := range list {
			p.down()
			p.objection = errors.New("wrong CA")
			p.up()
		}
		requireMembers(t, list...)
		list[0].wipe()
		require.NoError(t, list[0].cluster.CheckBootstrap(t.Context()))
		requireMembers(t, list...)
	})
}
