package restore

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// deposedLeader is a leader that loses leadership at the end of a restore, so that the outcome of
// the last command is unknown. The staged parts are in a real state.
type deposedLeader struct {
	t       *testing.T
	state   *fsm.StateMachine
	index   uint64
	session uint64
	// last is true if the last command is applied before the next session.
	last bool
}

func (o *deposedLeader) View() *fsm.View { return o.state.View() }

func (o *deposedLeader) Propose(_ context.Context, cmd *fsmpb.Command) (any, error) {
	if cmd.GetFinishRestore() == nil {
		return nil, o.apply(cmd)
	}
	if o.last {
		require.NoError(o.t, o.apply(cmd))
	}
	o.begin()
	return nil, node.ErrUnknownOutcome
}

func (o *deposedLeader) begin() {
	o.session++
	require.NoError(o.t,
		o.apply(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c1"})))
}

func (o *deposedLeader) apply(cmd *fsmpb.Command) error {
	cmd.Version = fsm.CommandVersion
	if cmd.GetBeginSession() == nil {
		cmd.Session = o.session
	}
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
	require.NoError(o.t, err)
	o.index++
	results, err := o.state.Apply(o.index, o.session, entry)
	require.NoError(o.t, err)
	return results[0].Err()
}

// The next session drops staged parts, so a restore that has not finished by then never will. The
// caller learns this immediately and can retry.
func TestRestoreOutcomeIsKnownInTheNextSession(t *testing.T) {
	t.Parallel()
	file := stateFile(t, same)
	for name, last := range map[string]bool{"it happened": true, "it never will": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				f := receive(t, newRestorer(t), file)
				o := &deposedLeader{t: t, state: fsm.New(), last: last}
				o.begin()
				require.NoError(t,
					o.apply(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1})))
				began := time.Now()
				done, err := f.Restore(t.Context(), o, Requester{}, Options{})
				require.Less(t, time.Since(began), time.Second)
				if last {
					require.NoError(t, err)
					require.Equal(t, Done{Number: 1}, done)
					return
				}
				require.ErrorIs(t, err, ErrStaging)
				require.ErrorIs(t, err, errStagingDropped)
				require.NotErrorIs(t, err, node.ErrUnknownOutcome)
				require.Zero(t, o.View().Meta().GetRestore().GetNumber())
			})
		})
	}
}
