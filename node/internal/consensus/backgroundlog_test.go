package consensus

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// heldLog holds the write of entries that contain "held" until release is called.
type heldLog struct {
	raft.LogStore

	released chan struct{}
	release  func()
}

func newHeldLog(store raft.LogStore) *heldLog {
	released := make(chan struct{})
	return &heldLog{store, released, sync.OnceFunc(func() { close(released) })}
}

// TestWrite fails, so that a leader whose write is held keeps its leadership.
func (*heldLog) TestWrite() error { return errFull }

func isHeld(l *raft.Log) bool { return bytes.Contains(l.Data, []byte("held")) }

func (h *heldLog) StoreLogs(logs []*raft.Log) error {
	if slices.ContainsFunc(logs, isHeld) {
		<-h.released
	}
	return h.LogStore.StoreLogs(logs)
}

// holdLeader proposes a command that everybody but the leader can write.
func holdLeader(t *testing.T, size int) (c *testCluster, leader *member, release func()) {
	t.Helper()
	logs := map[*member]*heldLog{}
	c = newCluster(t, size, func(m *member) {
		logs[m] = newHeldLog(m.cfg.Log)
		m.cfg.Log = logs[m]
	})
	c.done("first")
	c.agree()
	leader = c.leader()
	t.Cleanup(logs[leader].release)
	for _, m := range c.others(leader) {
		logs[m].release()
	}
	before := leader.LastIndex()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := leader.propose(ctx, "held")
	require.ErrorIs(t, err, context.DeadlineExceeded, "acknowledged without the leader's disk")
	for _, m := range c.others(leader) {
		eventually(t, "followers wait for the leader's disk", func() bool { return m.LastIndex() > before })
	}
	return c, leader, logs[leader].release
}

func TestNothingIsCommittedBeforeLeaderHasWritten(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		for _, size := range []int{1, 3} {
			_, leader, release := holdLeader(t, size)
			require.False(t, leader.hasApplied("held"))
			release()
			eventually(t, "not committed", func() bool { return leader.hasApplied("held") })
		}
	})
}

// Otherwise the former leader could acknowledge an entry to its successor before it has that entry
// on disk.
func TestFormerLeaderKeepsItsTermUntilItHasWritten(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	term := []byte(raftlog.KeyCurrentTerm)
	require.NoError(t, stablestore.Create(dir, stablestore.Values{}))
	timetest.Run(t, func(t *testing.T) {
		store, err := stablestore.Open(dir, raft.NewInmemStore(), func(err error) { t.Error(err) })
		require.NoError(t, err)
		defer store.Close()
		disk := newHeldLog(raft.NewInmemStore())
		defer disk.release()
		log := &backgroundLog{LogStore: disk, needsFollowers: func() bool { return true }}
		stable := &stableStore{VoteStore: store, log: log, waits: &diskWaits{processor: &processorWaits{}}}
		stored := func() uint64 {
			synctest.Wait()
			v, err := stable.GetUint64(term)
			require.NoError(t, err)
			return v
		}
		require.NoError(t, stable.SetUint64(term, 1))
		require.NoError(t, stable.log.StoreLog(&raft.Log{Index: 2, Term: 1, Data: []byte("held")}))
		go func() { _ = stable.SetUint64(term, 2) }() // as Raft does before it answers a successor
		require.EqualValues(t, 1, stored())
		disk.release()
		require.EqualValues(t, 2, stored())
	})
}

func TestSingleRequestWaitsForOwnDisk(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		from.awaitDisk = func(index uint64) error {
			require.EqualValues(t, 8, index)
			return errFull
		}
		go func() {
			rpc := <-to.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		}()
		q := &raft.AppendEntriesRequest{RPCHeader: stranger(), Entries: []*raft.Log{{Index: 7}, {Index: 8}}}
		require.ErrorIs(t, from.AppendEntries("b-1", address, q, &raft.AppendEntriesResponse{}), errFull)
	})
}

func TestCallsWaitForBackgroundWrite(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(*backgroundLog) error{
		"next entry": func(b *backgroundLog) error { return b.StoreLog(&raft.Log{Index: 3}) },
		"read":       func(b *backgroundLog) error { return b.GetLog(2, &raft.Log{}) },
		"delete":     func(b *backgroundLog) error { return b.DeleteRange(1, 2) },
	} {
		for _, fails := range []bool{false, true} {
			timetest.Run(t, func(t *testing.T) {
				disk := newHeldLog(&failingLog{InmemStore: raft.NewInmemStore(), full: fails})
				b := &backgroundLog{LogStore: disk, needsFollowers: func() bool { return true }, stepDown: func() {}}
				require.NoError(t, b.StoreLog(&raft.Log{Index: 2, Data: []byte("held")}))
				require.NoError(t, b.await(1))
				done := make(chan error, 1)
				go func() { done <- call(b) }()
				synctest.Wait()
				require.Empty(t, done, name)
				disk.release()
				require.Equal(t, fails, <-done != nil, name)
				require.Equal(t, fails, b.await(2) != nil, name)
			})
		}
	}
}

func TestConfigurationIsNotWrittenInBackground(t *testing.T) {
	t.Parallel()
	b := &backgroundLog{LogStore: &failingLog{full: true}, needsFollowers: func() bool { return true }}
	require.ErrorIs(t, b.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2, Type: raft.LogConfiguration}}), errFull)
}
