package consensus

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// backgroundLog lets a leader write to its disk while the followers write to theirs (Ongaro's
// dissertation, section 10.2.1). Without it, the Raft library would replicate an entry only after
// the leader's write. The library counts the leader's copy as stored when StoreLogs returns, so
// everything that relies on that copy waits for the write:
//   - The [transport] holds back the followers' acknowledgements, so the entry is not committed
//     before the write.
//   - The [stableStore] holds back a new term, so this node acknowledges nothing to another leader
//     before the write.
//   - Every other change of the log waits.
type backgroundLog struct {
	raft.LogStore

	// needsFollowers reports whether this node leads and cannot commit alone.
	needsFollowers func() bool
	// stepDown is called after a background write has failed, because Raft still believes that the
	// write succeeded.
	stepDown func()
	// newest is the latest background write. All earlier writes have finished. After a failure,
	// newest keeps pointing to the failed write, so all later writes fail too.
	newest atomic.Pointer[backgroundWrite]
}

type backgroundWrite struct {
	// first is the index of the first entry in the write.
	first uint64
	done  chan struct{}
	err   error
}

// StoreLog implements raft.LogStore.
func (b *backgroundLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Only commands are written in the background. A configuration
// entry is written synchronously, because it can make the leader the only voter, and a sole voter
// commits without waiting for a follower.
func (b *backgroundLog) StoreLogs(logs []*raft.Log) error {
	if err := b.awaitAll(); err != nil {
		return err
	}
	isNotCommand := func(l *raft.Log) bool { return l.Type != raft.LogCommand }
	if len(logs) == 0 || slices.ContainsFunc(logs, isNotCommand) || !b.needsFollowers() {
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
	_ = b.await(index) // If the write has failed, GetLog does not find the entry.
	return b.LogStore.GetLog(index, l)
}

// DeleteRange implements raft.LogStore.
func (b *backgroundLog) DeleteRange(from, to uint64) error {
	if err := b.awaitAll(); err != nil {
		return err
	}
	return b.LogStore.DeleteRange(from, to)
}

// await waits until all entries up to index are on disk. It returns an error if writing them
// failed.
func (b *backgroundLog) await(index uint64) error {
	w := b.newest.Load()
	if w == nil || index < w.first {
		return nil
	}
	<-w.done
	return w.err
}

func (b *backgroundLog) awaitAll() error { return b.await(^uint64(0)) }

func (r *Raft) newBackgroundLog() *backgroundLog {
	return &backgroundLog{
		LogStore: r.timedLog, needsFollowers: r.needsFollowers,
		// Force the leader to step down by appending a barrier entry. After a failed background
		// write, every later write fails too. Raft thus sees that it cannot store the barrier, and
		// gives up the leadership.
		stepDown: func() { r.Barrier(0) },
	}
}

// needsFollowers reports whether this node leads and is not the only voter. It runs in Raft's main
// loop, so neither the configuration nor the leadership can change during the call.
func (r *Raft) needsFollowers() bool {
	isOtherVoter := func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != r.cfg.ID
	}
	return r.started.Load() && r.State() == raft.Leader && slices.ContainsFunc(r.Servers(), isOtherVoter)
}
