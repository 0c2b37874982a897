package consensus

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// unsteadyLog can delay the reads of one entry, and refuse writes.
type unsteadyLog struct {
	memoryStore

	// Reads of the entry held wait until released is closed.
	held     atomic.Uint64
	released chan struct{}
	refuses  atomic.Bool
}

func (l *unsteadyLog) GetLog(index uint64, entry *raft.Log) error {
	if l.held.Load() == index {
		<-l.released
	}
	return l.memoryStore.GetLog(index, entry)
}

func (l *unsteadyLog) StoreLogs(logs []*raft.Log) error {
	if l.refuses.Load() {
		return errFull
	}
	return l.memoryStore.StoreLogs(logs)
}

func (m *member) hasPipelineTo(other *member) bool {
	m.trans.mu.Lock()
	defer m.trans.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Keys(m.trans.pipelines)),
		func(p *pipeline) bool { return p.to == other.server().ID })
}

// The leader has read a request's previous entry, which only it and one follower have. Before it
// reads the next entry, a successor replaces both.
func TestDeposedLeaderSendsNoEntryOfItsSuccessor(t *testing.T) {
	t.Parallel()
	for name, variant := range map[string]struct{ pipelined, earlierTerm bool }{
		"pipeline":                     {true, false},
		"single request":               {false, false},
		"pipeline, earlier term":       {true, true},
		"single request, earlier term": {false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) { deposeWhileReading(t, variant.pipelined, variant.earlierTerm) })
		})
	}
}

// With earlierTerm, the successor's entries are from a term before that of the deposed leader.
func deposeWhileReading(t *testing.T, pipelined, earlierTerm bool) {
	t.Helper()
	disks := map[*member]*unsteadyLog{}
	c := newCluster(t, 5, withoutTimeouts, func(m *member) {
		disks[m] = &unsteadyLog{memoryStore: newMemoryStore(), released: make(chan struct{})}
		m.cfg.Log = disks[m]
	})
	old, follower, second, third, fourth := c.members[0], c.members[1], c.members[2], c.members[3], c.members[4]
	release := sync.OnceFunc(func() { close(disks[old].released) })
	defer release()
	cut := func(is bool, m *member, others ...*member) {
		for _, other := range others {
			c.wires.Set(m.address, other.address, is)
			c.wires.Set(other.address, m.address, is)
		}
	}
	settle := func() { <-time.After(200 * ms) }
	refuseWrites := func(refuses bool) {
		disks[third].refuses.Store(refuses)
		disks[fourth].refuses.Store(refuses)
	}

	c.electNow(old)
	c.done("before")
	c.agree()
	if earlierTerm {
		c.electNow(second)
		settle()
		cut(true, second, old, follower)
		refuseWrites(true)
		for range 3 {
			second.Apply([]byte("of the earlier term"), 0)
		}
		settle()
		c.electNow(old)
		second.trans.inject(t.Context(), &raft.AppendEntriesRequest{RPCHeader: stranger(), Term: old.CurrentTerm()})
		settle()
	}
	cut(true, old, second, third, fourth)
	cut(true, follower, second, third, fourth)
	settle()
	refuseWrites(false)

	at := old.LastIndex() + 1
	old.Apply([]byte(uncommitted), 0)
	settle()
	require.Equal(t, at, follower.LastIndex())
	if !pipelined {
		// As in a transfer, no repetition is dropped, so the next one finds its pipeline closed.
		old.trans.absences.transferTerm.Store(old.CurrentTerm())
		old.trans.closePipelines()
		eventually(t, "the pipeline stays", func() bool { return !old.hasPipelineTo(follower) })
	}
	disks[old].held.Store(at + 1)
	old.Apply([]byte(strings.Repeat("x", cachedBytes+1)), 0) // A large entry bypasses the cache.
	settle()
	disks[old].held.Store(0)
	require.Equal(t, raft.Leader, old.State())
	require.Equal(t, pipelined, old.hasPipelineTo(follower), "the request takes the other path")

	c.electNow(second)
	require.NoError(t, second.propose(t.Context(), "after"))
	cut(false, old, second, third, fourth)
	eventually(t, "the former leader does not follow", func() bool { return old.hasApplied("after") })
	release()
	settle()

	c.electNow(third)
	<-time.After(time.Minute / 4) // The second leader's last requests fail meanwhile.
	cut(false, follower, second, third, fourth)
	require.NoError(t, third.propose(t.Context(), "last"))
	eventually(t, "the follower does not catch up", func() bool { return follower.hasApplied("last") })
	require.NoError(t, checkApplied(map[string][][]byte{
		"the leader": third.machine.Logs(), "the follower": follower.machine.Logs(),
	}))
}

// A request without entries can carry the successor's commit index, and a snapshot its state.
func TestDeposedLeaderSendsNoCommitIndexAndNoSnapshot(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		c, old := stableLeader(t)
		term, to := old.CurrentTerm(), c.members[2].server()
		c.electNow(c.members[1])
		require.NoError(t, c.members[1].propose(t.Context(), "after"))
		c.agree()

		q := &raft.AppendEntriesRequest{RPCHeader: stranger(), Term: term, LeaderCommitIndex: old.CommitIndex()}
		require.ErrorIs(t, old.trans.AppendEntries(to.ID, to.Address, q, &raft.AppendEntriesResponse{}), errDeposed)
		err := old.trans.InstallSnapshot(to.ID, to.Address, &raft.InstallSnapshotRequest{Term: term},
			&raft.InstallSnapshotResponse{}, strings.NewReader(""))
		require.ErrorIs(t, err, errDeposed, "the snapshot was sent")

		c.electNow(old)
		c.done("in a later term")
		c.agree()
	})
}
