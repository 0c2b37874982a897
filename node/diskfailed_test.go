package node

import (
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// fillableLog fails while it is full, and reports that to its node as package raftlog does. TestDiskIsFull has a real disk.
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
