package node

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// TestControllersRunOnlyOnTheLeader proves that a controller follows the leadership. It gives three
// real nodes a controller that only waits, and checks that the leader alone runs it. Then it
// isolates the leader, which must stop the controller, while the next leader must start it.
func TestControllersRunOnlyOnTheLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		controller := ControllerFunc("deposits", func(ctx context.Context, _ *Session) error {
			<-ctx.Done()
			return nil
		})
		c := newCluster(t, 3, func(m *member) { m.controllers = []Controller{controller} })
		requireOnlyOn := func(leader *member) {
			eventually(t, "the leader runs the controller", func() bool {
				return leader.activeControllers() == "deposits"
			})
			for _, m := range c.others(leader) {
				require.Empty(t, m.activeControllers(), m.Name())
			}
		}
		first := c.leader()
		requireOnlyOn(first)

		c.isolate(first, true)

		eventually(t, "the isolated leader stops the controller", func() bool {
			return first.activeControllers() == ""
		})
		requireOnlyOn(c.leader(first))
	})
}
