package consensus

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// Each failed replication request doubles the library's pause before the next.
func TestTrapBackoffDoesNotGrowWhileMemberIsAbsent(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("first")
		c.agree()
		leader := c.leader()
		absent := c.others(leader)[0]
		failures := func() int { return strings.Count(leader.journal.String(), "failed to appendEntries") }
		before := failures()
		var dials atomic.Int64
		c.wires.OnDial(func(from, to string) error {
			if from != leader.address || to != absent.address {
				return nil
			}
			dials.Add(1)
			return rafttest.ErrCut
		})
		c.wires.Set(leader.address, absent.address, true)
		c.wires.Set(leader.address, absent.address, false)
		c.done("second")
		eventually(t, "the leader does not try again", func() bool { return dials.Load() > 10 })
		require.Equal(t, before, failures())

		c.wires.OnDial(nil)
		c.agree()
	})
}

func TestAbsenceIsLoggedWhenItBeginsAndEnds(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("first")
		c.agree()
		leader := c.leader()
		absent := c.others(leader)[0]
		eventually(t, "an earlier absence has not ended", func() bool {
			log := leader.journal.String()
			return strings.Count(log, "member unreachable") == strings.Count(log, "member reachable again")
		})
		before := len(leader.journal.String())
		count := func(text string) int { return strings.Count(leader.journal.String()[before:], text) }
		absent.down()
		c.done("second")
		eventually(t, "the leader does not try again", func() bool { return count("failed to heartbeat") > 5 })
		absent.up()
		eventually(t, "the return is not logged", func() bool { return count("member reachable again") == 1 })
		require.Equal(t, 1, count("member unreachable"))
		require.Zero(t, count(`level=ERROR msg="failed to heartbeat`))
	})
}
