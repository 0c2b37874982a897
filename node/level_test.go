package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// A command above the feature level is not logged, because it would stop nodes of older versions.
func TestCommandAboveTheLevelIsNotLogged(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		lead := c.leader()
		confirm := func() *fsmpb.Command {
			return fsmpb.NewCommand(&fsmpb.ConfirmToken{Id: "none"})
		}
		before := lead.raft.LastIndex()
		_, err := lead.Propose(t.Context(), confirm())
		require.ErrorIs(t, err, fsm.Refused(fsm.FeatureRefused))
		require.Equal(t, before, lead.raft.LastIndex(), "it was logged")
		_, err = lead.Propose(t.Context(),
			fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
		require.NoError(t, err)
		_, err = lead.Propose(t.Context(), confirm())
		require.ErrorIs(t, err, fsm.Refused(fsm.NotFound))
	})
}
