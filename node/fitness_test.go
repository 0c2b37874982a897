package node

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

const mib = 1 << 20

// fakeDisk is a disk of one gigabyte with this many free bytes.
type fakeDisk struct{ free atomic.Uint64 }

func (d *fakeDisk) ask(string) (datadir.Space, error) {
	return datadir.Space{Free: d.free.Load(), Total: 1024 * mib}, nil
}

func disk(t *testing.T, n *Node) Check {
	t.Helper()
	for _, c := range n.Checks() {
		if c.Name == "disk" {
			return c
		}
	}
	require.Fail(t, "no line about the disk")
	return Check{}
}

// A leader whose disk is nearly full transfers leadership to a member with space. Without one it
// keeps leading.
func TestLeaderWithoutSpaceTransfersLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		disks := map[string]*fakeDisk{}
		c := newCluster(t, 3, func(m *member) {
			d := &fakeDisk{}
			d.free.Store(500 * mib)
			disks[m.cfg.Name] = d
			m.cfg.free = d.ask
			m.cfg.diskInterval = 20 * time.Millisecond
		})
		old := c.leader()
		others := c.others(old)
		for _, m := range others { // as after the leader's status requests
			old.RecordReport(m.ID(), MemberReport{LowDisk: true})
		}
		disks[old.Name()].free.Store(10 * mib)
		eventually(t, "it tries", func() bool { return old.journal.Has("leadership transfer failed") })
		require.Same(t, old, c.leader(), "better than nobody")
		require.Equal(t, "disk of "+old.cfg.DataDir+
			" is nearly full: 10 MiB of 1024 MiB free, 51 MiB required; enlarge the disk or free space",
			disk(t, old.Node).Detail)
		require.True(t, old.Status().LowDisk)
		require.NoError(t, testutil.CollectAndCompare(old.Disk(), strings.NewReader(`
# HELP keysteward_disk_free_bytes Free space on the disk of the data folder.
# TYPE keysteward_disk_free_bytes gauge
keysteward_disk_free_bytes 1.048576e+07
# HELP keysteward_disk_size_bytes Size of the disk of the data folder.
# TYPE keysteward_disk_size_bytes gauge
keysteward_disk_size_bytes 1.073741824e+09
# HELP keysteward_disk_low 1 while less than --min-free-disk is free.
# TYPE keysteward_disk_low gauge
keysteward_disk_low 1
`)))
		require.NoError(t, prometheus.NewPedanticRegistry().Register(old.Disk()))
		old.RecordReport(others[1].ID(), MemberReport{})
		eventually(t, "the one with space leads", func() bool { return c.leader() == others[1] })
		c.done("x")
		eventually(t, "the other is patient", func() bool {
			return old.raft.ReloadableConfig().ElectionTimeout == consensus.UnfitTimeoutFactor*old.cfg.ElectionTimeout
		})
		disks[old.Name()].free.Store(500 * mib)
		eventually(t, "it is well again", func() bool { return disk(t, old.Node).OK })
	})
}

func TestUnhealthyLeaderTransfersLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		unfit := map[string]*atomic.Bool{}
		c := newCluster(t, 3, func(m *member) {
			bad := new(atomic.Bool)
			unfit[m.cfg.Name] = bad
			m.cfg.diskInterval = 20 * time.Millisecond
			m.cfg.Unfit = func() string {
				if bad.Load() {
					return "tls-api: expired"
				}
				return ""
			}
		})
		old := c.leader()
		for _, m := range c.others(old) {
			old.RecordReport(m.ID(), MemberReport{})
			old.RecordNoAnswer(m.ID()) // with expired certificates it cannot connect
		}
		unfit[old.Name()].Store(true)
		eventually(t, "another one leads", func() bool { return c.leader() != old })
		require.True(t, old.journal.Has("tls-api: expired"))
		c.done("x")
	})
}

// A leader that becomes sealed transfers leadership to an unsealed member, and does not lead again
// until it is unsealed.
func TestSealedLeaderTransfersLeadership(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.leader()
		old.sealer.seal("its key is gone")
		c.leader(old)
		require.True(t, old.journal.Has("its key is gone"))
		c.done("x")
		eventually(t, "the sealed one is patient", func() bool {
			return old.raft.ReloadableConfig().ElectionTimeout == consensus.UnfitTimeoutFactor*old.cfg.ElectionTimeout
		})
		old.sealer.unseal()
		eventually(t, "and as quick as the others again", func() bool {
			return old.raft.ReloadableConfig().ElectionTimeout == old.cfg.ElectionTimeout
		})
	})
}

// If no member can replace it, a sealed leader keeps replicating.
func TestLeaderStaysIfAllNodesAreSealed(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.leader()
		m.sealer.seal("its key is gone")
		eventually(t, "it tries to hand over", func() bool { return m.journal.Has("leadership transfer failed") })
		require.Same(t, m, c.leader())
		c.done("x")
	})
}
