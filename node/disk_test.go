package node

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// freezableLog is a log whose writes wait while it is frozen.
type freezableLog struct {
	consensus.DiskLog

	thawed atomic.Pointer[chan struct{}] // thawed is nil until the log is first frozen.
}

func (f *freezableLog) awaitThaw() {
	if thawed := f.thawed.Load(); thawed != nil {
		<-*thawed
	}
}

func (f *freezableLog) StoreLogs(logs []*raft.Log) error {
	f.awaitThaw()
	return f.DiskLog.StoreLogs(logs)
}

func (f *freezableLog) TestWrite() error {
	f.awaitThaw()
	return f.DiskLog.TestWrite()
}

// freezableCluster returns a cluster of three, and a function that freezes a member's log until
// thaw is called.
func freezableCluster(t *testing.T) (c *testCluster, freeze func(*member) (thaw func())) {
	t.Helper()
	logs := map[*member]*freezableLog{}
	c = newCluster(t, 3, func(m *member) {
		m.cfg.rpcTimeout = patience
		m.cfg.wrapLog = func(l consensus.DiskLog) consensus.DiskLog {
			logs[m] = &freezableLog{DiskLog: l}
			return logs[m]
		}
	})
	c.done("first")
	c.agree()
	return c, func(m *member) func() {
		thawed := make(chan struct{})
		logs[m].thawed.Store(&thawed)
		thaw := sync.OnceFunc(func() { close(thawed) })
		t.Cleanup(thaw)
		return thaw
	}
}

// proposeLater proposes a write in the background, and delivers its outcome.
func proposeLater(ctx context.Context, m *member, id string) <-chan error {
	outcome := make(chan error, 1)
	go func() {
		_, err := m.Propose(ctx, write(id))
		outcome <- err
	}()
	return outcome
}

func TestLeaderWithHangingDiskStepsDown(t *testing.T) {
	t.Parallel()
	for name, startWrite := range map[string]func(context.Context, *member){
		"in the background": func(ctx context.Context, m *member) { proposeLater(ctx, m, "hangs") },
		"in Raft's loop":    func(_ context.Context, m *member) { m.raft.Barrier(0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				c, freeze := freezableCluster(t)
				old := c.leader()
				asking, cancel := c.others(old)[0].UntilLeaderChanges(t.Context())
				defer cancel()
				thaw := freeze(old)
				began := time.Now()
				startWrite(t.Context(), old)

				_, err := c.leader(old).Propose(t.Context(), write("second"))
				require.NoError(t, err)
				require.Less(t, time.Since(began), rafttest.HeartbeatTimeout*3/2,
					"the followers have waited for a timeout of their own")
				eventually(t, "requests to the old leader still wait", func() bool { return asking.Err() != nil })
				require.False(t, old.Leads())
				require.True(t, old.Status().Unfit)
				require.False(t, old.diskCheck().OK)
				require.Contains(t, old.diskCheck().Detail, "hangs")
				require.InDelta(t, 1, testutil.ToFloat64(old.metrics.gaveWay), 0)

				thaw()
				c.done("third")
				c.agree()
				eventually(t, "the disk still counts as hanging", func() bool { return old.diskCheck().OK })
			})
		})
	}
}

func TestLeadershipStaysIfNoQuorumCanWrite(t *testing.T) {
	t.Parallel()
	for name, frozen := range map[string]func(c *testCluster, leader *member) []*member{
		"all":            func(c *testCluster, _ *member) []*member { return c.members },
		"both followers": func(c *testCluster, leader *member) []*member { return c.others(leader) },
		"leader and one follower": func(c *testCluster, leader *member) []*member {
			return c.others(c.others(leader)[0])
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				c, freeze := freezableCluster(t)
				leader := c.leader()
				term := leader.raft.CurrentTerm()
				members := frozen(c, leader)
				var thaws []func()
				for _, m := range members {
					thaws = append(thaws, freeze(m))
				}
				outcome := proposeLater(t.Context(), leader, "slow")
				for _, m := range members {
					eventually(t, "the write has not begun", func() bool {
						waited, _ := m.raft.DiskHangs()
						return waited > 3*rafttest.HeartbeatTimeout
					})
				}
				for _, thaw := range thaws {
					thaw()
				}
				require.NoError(t, <-outcome)
				c.agree()
				require.Equal(t, term, c.leader().raft.CurrentTerm())
			})
		})
	}
}

func TestFollowerWhoseDiskHangsIsNotReady(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, freeze := freezableCluster(t)
		follower := c.others(c.leader())[0]
		thaw := freeze(follower)
		c.done("second")
		eventually(t, "the follower is ready", func() bool { return !follower.diskCheck().OK })
		require.ErrorContains(t, follower.DiskHangs(), follower.cfg.DataDir)
		leader := c.leader()
		leader.RecordReport(follower.ID(), MemberReport{DiskHangs: follower.Status().DiskHangs})
		require.Zero(t, leader.Status().FailureTolerance())
		thaw()
		c.agree()
		eventually(t, "the follower is not ready", func() bool { return follower.diskCheck().OK })
	})
}

func TestLeaderStaysIfOthersAreSealed(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, freeze := freezableCluster(t)
		leader := c.leader()
		for _, m := range c.others(leader) {
			m.sealer.seal("no key")
		}
		freeze(leader)
		proposeLater(t.Context(), leader, "hangs")
		eventually(t, "the disk does not hang", func() bool { return leader.DiskHangs() != nil })
		require.True(t, leader.Leads())
		c.others(leader)[0].sealer.unseal()
		eventually(t, "it does not give way to a member that could lead", func() bool { return !leader.Leads() })
	})
}

// fillableLog fails while it is full, and reports that to its node as package raftlog does.
// TestDiskIsFull has a real disk.
type fillableLog struct {
	consensus.DiskLog

	member *member
	full   *atomic.Pointer[member]
}

func (f fillableLog) StoreLogs(logs []*raft.Log) error {
	if f.full.Load() != f.member {
		return f.DiskLog.StoreLogs(logs)
	}
	f.member.diskFailed(syscall.ENOSPC)
	return syscall.ENOSPC
}

func TestLeaderThatCannotWriteItsLogStops(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		var full atomic.Pointer[member]
		c := newCluster(t, 3, func(m *member) {
			m.cfg.wrapLog = func(l consensus.DiskLog) consensus.DiskLog { return fillableLog{l, m, &full} }
		})
		c.done("before")
		old := c.leader()
		term := old.raft.CurrentTerm()
		full.Store(old)
		proposeLater(t.Context(), old, "unknown")
		eventually(t, "the failure is logged", func() bool { return old.journal.Has("disk failed: stopping") })
		failure := <-old.Failed()
		require.ErrorIs(t, failure, syscall.ENOSPC)
		require.ErrorContains(t, failure, "docs/runbook.md#a-disk-is-full")
		synctest.Wait()
		require.NotEqual(t, raft.Leader, old.raft.State())

		c.leader(old)
		c.done("without it")
		require.Equal(t, term, old.raft.CurrentTerm(), "a node whose log lacks an entry takes no part in a later term")
		old.down()
		full.Store(nil)
		old.up()
		c.agree()
		require.NotNil(t, old.View().Member("without it"))
	})
}
