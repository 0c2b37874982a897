package node

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/failpoint"
)

// This file connects hashicorp/raft to the state machine, which knows nothing of Raft. [raftFSM]
// passes committed entries and snapshots to the state machine, and tracks how far the log is
// applied. These invariants hold:
//
//   - Raft never calls ApplyBatch, Snapshot and Restore concurrently. Other goroutines read the
//     progress from atomic fields.
//   - A snapshot is written from an immutable view, so entries are applied while it is written.
//   - Once applying or restoring has failed, raftFSM is broken and refuses every further command,
//     snapshot and restore.

// raftFSM applies the committed log to the state machine. An entry that cannot be applied stops the
// node. No later entry is applied and no snapshot is taken, because this node's state would differ
// from the other members' state permanently.
type raftFSM struct {
	// sessionBegun is signaled after a log entry that begins a leadership session was applied.
	sessionBegun chan struct{}
	stateMachine *fsm.StateMachine
	fail         func(error)
	metrics      *metrics
	cost         *replayCost
	dataDir      string
	// observe is [Config.Applied].
	observe func(entry []byte, results []fsm.Result, before, after *fsm.View)
	// live is set once Raft has started. Before that, a snapshot that cannot be restored does not
	// stop the node, because Raft then tries an older one.
	live   atomic.Bool
	broken atomic.Bool
	// members is the index of the newest committed configuration. It is 0 if no configuration entry
	// was applied since the node started or last restored a snapshot.
	members atomic.Uint64
	// applied is a lower bound: all log entries up to this index have been applied. advanced wakes
	// one waiting goroutine when applied grows.
	applied  atomic.Uint64
	advanced chan struct{}
	// advancedAt is when an entry was last applied, or else when the node was opened.
	advancedAt atomic.Pointer[time.Time]
}

var _ raft.BatchingFSM = (*raftFSM)(nil)

var errBroken = errors.New("an earlier log entry could not be applied")

func (r *raftFSM) markBroken(err error) {
	r.broken.Store(true)
	r.fail(err)
}

// Apply implements raft.FSM; it returns an appliedEntry or an error.
func (r *raftFSM) Apply(l *raft.Log) any {
	if r.broken.Load() {
		return errBroken
	}
	began := time.Now()
	before := r.stateMachine.View()
	entry := failpoint.Entry(l.Data)
	results, err := r.stateMachine.Apply(l.Index, l.Term, entry)
	if errors.Is(err, fsm.ErrDiverged) {
		err = fmt.Errorf("%w; keep its data folder for analysis and start the node with an "+
			"empty one: docs/runbook.md#a-node-differs", err)
	}
	if err != nil {
		r.markBroken(err)
		return err
	}
	if r.observe != nil {
		r.observe(entry, results, before, r.stateMachine.View())
	}
	ended := time.Now()
	r.cost.noteEntry(ended.Sub(began))
	return appliedEntry{results: results, began: began, ended: ended}
}

// ApplyBatch implements raft.BatchingFSM.
func (r *raftFSM) ApplyBatch(logs []*raft.Log) []any {
	answers := make([]any, len(logs))
	session := r.stateMachine.View().Meta().GetSession()
	for i, l := range logs {
		switch l.Type {
		case raft.LogCommand:
			answers[i] = r.Apply(l)
		case raft.LogConfiguration:
			r.members.Store(l.Index)
		default:
		}
		r.advance(l.Index)
	}
	if session != r.stateMachine.View().Meta().GetSession() {
		select {
		case r.sessionBegun <- struct{}{}:
		default:
		}
	}
	return answers
}

func (r *raftFSM) advance(index uint64) {
	r.advancedAt.Store(new(time.Now()))
	for old := r.applied.Load(); old < index && !r.applied.CompareAndSwap(old, index); {
		old = r.applied.Load()
	}
	select {
	case r.advanced <- struct{}{}:
	default:
	}
}

// Snapshot implements raft.FSM.
func (r *raftFSM) Snapshot() (raft.FSMSnapshot, error) {
	if r.broken.Load() {
		return nil, errBroken
	}
	covered := r.cost.soFar()
	written := func(took time.Duration) { r.cost.noteSnapshot(covered, took) }
	return fsmSnapshot{
		view:    r.stateMachine.View(),
		metrics: r.metrics,
		dataDir: r.dataDir,
		written: written,
	}, nil
}

// Restore implements raft.FSM.
func (r *raftFSM) Restore(in io.ReadCloser) error {
	if r.broken.Load() {
		return errBroken
	}
	r.members.Store(0)
	began := time.Now()
	if err := r.stateMachine.Restore(in); err != nil {
		err = fmt.Errorf("this node: %w", err)
		if r.live.Load() {
			r.markBroken(err)
		}
		return err
	}
	r.cost.noteSnapshot(r.cost.soFar(), time.Since(began))
	return nil
}

// fsmSnapshot is a view of the state that Raft writes to a snapshot file.
type fsmSnapshot struct {
	view    *fsm.View
	metrics *metrics
	dataDir string
	// written is called on success with the time that the encoding took. It can be nil.
	written func(took time.Duration)
}

// Persist implements raft.FSMSnapshot.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	began := time.Now()
	err := s.persist(sink)
	s.metrics.observeSnapshot(err, time.Since(began))
	return err
}

func (s fsmSnapshot) persist(sink raft.SnapshotSink) error {
	out := newPacedWriter(sink, syncSnapshot(s.dataDir, sink.ID))
	if _, err := s.view.WriteTo(out); err != nil {
		_ = sink.Cancel()
		return err
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("close snapshot: %w", err)
	}
	if s.written != nil {
		s.written(out.worked)
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (s fsmSnapshot) Release() {}
