package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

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
		g := rafttest.NewGate()
		c.wires.AddGate(leader.address, heir.address, g)
		defer g.Set(false, false)
		c.done("first")
		c.agree()
		g.Set(true, false)
		for i := range 8 { // These fill the pipeline, so that the replication to the heir hangs.
			c.done(fmt.Sprint("entry ", i))
		}
		transfer := func() error {
			return leader.TransferLeadership(t.Context(), func(to string) bool { return to == heir.ID() })
		}
		require.Error(t, transfer())
		require.ErrorContains(t, transfer(), "has received no log entries since")
		eventually(t, "the leader refuses commands", func() bool {
			_, err := leader.Propose(t.Context(), write("second"))
			return err == nil
		})
		g.Set(false, false)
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
		eventually(t, "the absent member is tried first", func() bool {
			return leader.transferCandidates()[1].ID == first
		})
	})
}

func TestStoppingLeaderTransfersToFitMember(t *testing.T) {
	t.Parallel()
	for name, report := range map[string]MemberReport{
		"expired certificate": {Unfit: true},
		"sealed":              {Sealed: true},
		"full disk":           {LowDisk: true},
		"slow disk":           {SlowDisk: true},
	} {
		for position := range 2 {
			rafttest.Run(t, func(t *testing.T) {
				c := newCluster(t, 3)
				old := c.leader()
				<-time.After(rafttest.HeartbeatTimeout)
				others := c.others(old)
				old.RecordReport(others[position].ID(), MemberReport{})
				old.RecordReport(others[1-position].ID(), report)
				// In a rolling restart, the reports can be older than the leadership.
				old.leaderships.Add(1)
				require.NoError(t, old.StepDown(t.Context()))
				require.Equal(t, others[position].ID(), c.leader(old).ID(), name)
			})
		}
	}
}
