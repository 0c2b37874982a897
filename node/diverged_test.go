package node

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// A node whose state differs from the majority's stops with an error. The others continue.
func TestNodeThatDiffersStops(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		lead := c.leader()
		propose := func(cmd *fsmpb.Command) {
			t.Helper()
			_, err := lead.Propose(t.Context(), cmd)
			require.NoError(t, err)
		}
		checkpoint := func(confirmed *fsmpb.Mark) {
			t.Helper()
			propose(fsmpb.NewCommand(&fsmpb.Checkpoint{Confirmed: confirmed}))
		}
		propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
		c.agree()
		victim := c.others(lead)[0]
		other := c.others(lead)[1]
		// An entry that no other node has, as after a defect of the disk or the program.
		meta := victim.View().Meta()
		_, err := victim.replica.machine.Apply(meta.GetAppliedIndex(), meta.GetSession(), tickOf(t, meta.GetSession()))
		require.NoError(t, err)

		checkpoint(nil)
		checkpoint(lead.View().Meta().GetMark())
		eventually(t, "it stops", func() bool {
			select {
			case err := <-victim.Failed():
				require.ErrorIs(t, err, fsm.ErrDiverged)
				require.ErrorContains(t, err, "docs/runbook.md#a-node-differs")
				return true
			default:
				return false
			}
		})
		at := victim.View().Meta().GetAppliedIndex()
		checkpoint(lead.View().Meta().GetMark())
		eventually(t, "the other goes on", func() bool { return proto.Equal(other.View().Meta(), lead.View().Meta()) })
		require.Equal(t, at, victim.View().Meta().GetAppliedIndex(), "nothing is applied there any more")
	})
}

func tickOf(t *testing.T, session uint64) []byte {
	t.Helper()
	b, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{{
		Version: fsm.CommandVersion, Session: session, Body: fsmpb.BodyOf(&fsmpb.Tick{ElapsedMs: 1}),
	}}})
	require.NoError(t, err)
	return b
}
