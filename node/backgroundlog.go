package node

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// backgroundLog lets a leader write its disk while followers write theirs (Ongaro's dissertation,
// section 10.2.1); the library alone would replicate only afterwards. It counts the leader's copy
// when StoreLogs returns, so everything that relies on that copy waits for the write:
//   - acknowledgements of followers, without which nothing is committed ([transport]);
//   - a new term, without which this node acknowledges nothing to another leader ([stableStore]);
//   - every other change of the log.
type backgroundLog struct {
	raft.LogStore

	// needsFollowers reports whether this node leads and cannot commit alone.
	needsFollowers func() bool
	// stepDown is called after a failed write, of which Raft knows nothing yet.
	stepDown func()
	// newest is the only write that can be incomplete. After a failure it is never replaced.
	newest atomic.Pointer[backgroundWrite]
}

type backgroundWrite struct {
	first uint64 // index
	done  chan struct{}
	err   error
}

// StoreLog implements raft.LogStore.
func (b *backgroundLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Only commands are written in the background: a configuration
// can leave the leader as the only voter.
func (b *backgroundLog) StoreLogs(logs []*raft.Log) error {
	if err := b.awaitAll(); err != nil {
		return err
	}
	if len(logs) == 0 || slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand }) || !b.needsFollowers() {
		return b.LogStore.StoreLogs(logs)
	}
	w := &backgroundWrite{first: logs[0].Index, done: make(chan struct{})}
	b.newest.Store(w)
	go func() {
		w.err = b.LogStore.StoreLogs(logs)
		close(w.done)
		if w.err != nil {
			b.stepDown()
		}
	}()
	return nil
}

// GetLog implements raft.LogStore.
func (b *backgroundLog) GetLog(index uint64, l *raft.Log) error {
	_ = b.await(index) // after a failure the entry is not found
	return b.LogStore.GetLog(index, l)
}

// DeleteRange implements raft.LogStore.
func (b *backgroundLog) DeleteRange(from, to uint64) error {
	if err := b.awaitAll(); err != nil {
		return err
	}
	return b.LogStore.DeleteRange(from, to)
}

// await returns nil when the entries up to an index are on disk.
func (b *backgroundLog) await(index uint64) error {
	w := b.newest.Load()
	if w == nil || index < w.first {
		return nil
	}
	<-w.done
	return w.err
}

func (b *backgroundLog) awaitAll() error { return b.await(^uint64(0)) }

func (n *Node) newBackgroundLog() *backgroundLog {
	return &backgroundLog{
		LogStore: n.cfg.wrapLog(n.store), needsFollowers: n.needsFollowers,
		stepDown: func() { n.raft.Barrier(0) }, // a leader steps down when it cannot store an entry
	}
}

// needsFollowers runs in Raft's loop, where neither the configuration nor the leadership can change
// meanwhile. That loop starts before n.raft is set.
func (n *Node) needsFollowers() bool {
	return n.replica.live.Load() && n.raft.State() == raft.Leader &&
		slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return s.Suffrage == raft.Voter && string(s.ID) != n.ID() })
}
