package node

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/rafttest"
)

func logEverything(m *member) {
	m.cfg.Logger = slog.New(slog.NewTextHandler(m.journal, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Each failed replication request doubles the library's pause before the next.
func TestTrapBackoffDoesNotGrowWhileMemberIsAbsent(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, logEverything)
		c.done("first")
		c.agree()
		leader := c.leader()
		absent := c.others(leader)[0]
		failures := func() int { return strings.Count(leader.journal.String(), "failed to appendEntries") }
		before := failures()
		var dials atomic.Int64
		c.wires.onDial(func(from, to string) error {
			if from != leader.address || to != absent.address {
				return nil
			}
			dials.Add(1)
			return errCut
		})
		c.wires.set(leader.address, absent.address, true)
		c.wires.set(leader.address, absent.address, false)
		c.done("second")
		eventually(t, "the leader does not try again", func() bool { return dials.Load() > 10 })
		require.Equal(t, before, failures())

		c.wires.onDial(nil)
		c.agree()
	})
}

func TestAbsenceIsLoggedWhenItBeginsAndEnds(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, logEverything)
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

func TestFailedTransfersToAbsentMemberDoNotBlockLeader(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.done("first")
		leader := c.leader()
		absent := c.others(leader)[0]
		id := absent.ID()
		absent.down()
		c.done("second")
		for range 2 {
			require.Error(t, leader.TransferLeadership(t.Context(), func(to string) bool { return to == id }))
			eventually(t, "the leader refuses commands", func() bool {
				_, err := leader.Propose(t.Context(), write("third"))
				return err == nil
			})
		}
	})
}

func TestSecondTransferToHangingMemberWaitsForReplication(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) { m.cfg.rpcTimeout = time.Minute })
		leader := c.leader()
		heir := c.others(leader)[0]
		g := newGate()
		leader.gated(heir, g)
		defer g.set(false, false)
		c.done("first")
		c.agree()
		g.set(true, false)
		for i := range 8 { // These fill the pipeline, so that the replication to the heir hangs.
			c.done(fmt.Sprint("entry ", i))
		}
		transfer := func() error {
			return leader.TransferLeadership(t.Context(), func(to string) bool { return to == heir.ID() })
		}
		require.Error(t, transfer())
		require.ErrorIs(t, transfer(), errNotReplicated)
		eventually(t, "the leader refuses commands", func() bool {
			_, err := leader.Propose(t.Context(), write("second"))
			return err == nil
		})
		g.set(false, false)
		eventually(t, "the heir is never tried again", func() bool { return transfer() == nil })
	})
}

func TestAbsentMemberIsLastCandidateForTransfer(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		leader := c.leader()
		first := leader.transferCandidates()[0].ID
		for _, m := range c.others(leader) {
			if m.ID() == string(first) {
				leader.RecordReport(m.ID(), MemberReport{})
				m.down()
			}
		}
		eventually(t, "the absent member is tried first", func() bool { return leader.transferCandidates()[1].ID == first })
	})
}
