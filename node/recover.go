package node

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
)

// Recovery holds the parameters of [Recover], which turns a stopped node into a single-member
// cluster.
type Recovery struct {
	DataDir string
	// Address is where other members reach the node after the recovery. If it is empty, the node
	// keeps its address.
	Address string
	// By is the operator, for the audit record.
	By     string
	Logger *slog.Logger
	Now    time.Time
}

// Recovered is the result of a [Recovery].
type Recovered struct {
	// Before describes the data folder before the recovery. Copy is the path of a copy of that
	// data.
	Before Inspection
	Copy   string
	// Term and Index identify the snapshot from which the node continues.
	Term, Index uint64
	Address     string
}

var errNotMember = errors.New("this node is not a member according to its own data: it was removed, or never joined")

// Recover makes a node the only member of its cluster after the quorum was lost. Every entry in its
// log counts as committed, and entries that only the other nodes had are lost. Nobody knows what
// the lost entries changed, so the state is treated like a restored backup: see quarantineAll.
// Recover copies the data before it changes anything. Recover can be repeated after any failure.
// It accepts an outdated copy, and removes its mark last.
//
// The error wraps [datadir.ErrNotOwner] if another user owns the data.
func Recover(r Recovery) (done Recovered, err error) {
	if err := datadir.CheckOwner(r.DataDir, os.Geteuid()); err != nil {
		return done, err
	}
	s, err := openStopped(r.DataDir, r.Logger)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, s.folder.Close()) }()
	done.Before = s.inspection
	i := slices.IndexFunc(s.inspection.Members, func(m Member) bool { return m.ID == s.inspection.NodeID })
	if i < 0 {
		return done, fmt.Errorf("%s: %w", s.inspection.NodeID, errNotMember)
	}
	done.Address = r.Address
	if done.Address == "" {
		done.Address = s.inspection.Members[i].Address
	}
	if _, _, err := net.SplitHostPort(done.Address); err != nil {
		return done, fmt.Errorf("address %q: %w", done.Address, err)
	}
	done.Copy, err = s.folder.CopyForRecovery(r.Now)
	if err != nil {
		return done, fmt.Errorf("copy the data folder: %w", err)
	}
	if err := s.folder.MakeWritable(offlineStores(r.Logger)); err != nil {
		return done, err
	}
	done.Term = max(s.inspection.CurrentTerm, s.inspection.LastTerm) + 1
	done.Index, err = s.quarantineAll(done.Term, r)
	if err != nil {
		return done, err
	}
	if err := s.replaceData(done); err != nil {
		return done, err
	}
	if err := s.folder.ForgetRestore(); err != nil {
		return done, err
	}
	return done, s.folder.ForgetOutdated()
}

// replaceData writes a snapshot with this node as the only member, and then empties the log. If the
// process crashes between these steps, the node can still start, because the snapshot is newer than
// the log.
func (s *stoppedNode) replaceData(done Recovered) error {
	if err := s.folder.Stable.SetUint64([]byte(raftlog.KeyCurrentTerm), done.Term); err != nil {
		return fmt.Errorf("current term: %w", err)
	}
	onlyThisNode := raft.Configuration{Servers: []raft.Server{
		{ID: raft.ServerID(s.inspection.NodeID), Address: raft.ServerAddress(done.Address)},
	}}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(done.Address))
	defer func() { _ = trans.Close() }()
	sink, err := s.folder.Snapshots.Create(raft.SnapshotVersionMax, done.Index, done.Term,
		onlyThisNode, done.Index, trans)
	if err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	snapshot := fsmSnapshot{view: s.stateMachine.View()}
	if err := snapshot.Persist(sink); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if s.inspection.FirstIndex == 0 {
		return nil
	}
	last, err := s.folder.Log.LastIndex()
	if err == nil {
		err = s.folder.Log.DeleteRange(s.inspection.FirstIndex, last)
	}
	if err != nil {
		return fmt.Errorf("empty the log: %w", err)
	}
	return s.folder.RecordCluster(s.inspection.ClusterID)
}

// quarantineAll makes the state of a surviving node safe to use after the other nodes were lost.
// Like a backup, that state may lack the latest log entries, so it gets the same precautions. Until
// an operator confirms the restore, keys are in quarantine and tokens are suspended. Funding
// accounts and deposits are checked again.
//
// quarantineAll begins a leadership session with the given term, and restores the state as if it
// were a backup made at the time of its last log entry. It returns the log index of the resulting
// state.
func (s *stoppedNode) quarantineAll(term uint64, r Recovery) (index uint64, err error) {
	var state bytes.Buffer
	view := s.stateMachine.View()
	if _, err := view.WriteTo(&state); err != nil {
		return 0, fmt.Errorf("write the state: %w", err)
	}
	sum := sha256.Sum256(state.Bytes())
	meta := view.Meta()
	id := fmt.Sprintf("recovery-%d-%s", term, s.inspection.NodeID)
	a := &offlineApplier{
		stateMachine: s.stateMachine,
		index:        s.inspection.LastIndex,
		term:         term,
		session:      term,
		recovery:     r,
	}
	a.apply(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: s.inspection.NodeID}))
	// Raise the feature level to the floor first, so that the restore takes all the precautions of
	// that level. Any further raise is left to the server, which knows --max-feature-level.
	a.apply(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: MinFeatureLevel}))
	sequence := uint32(0)
	for part := range slices.Chunk(state.Bytes(), fsm.MaxStagePart) {
		a.apply(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: id, Sequence: sequence, Data: part}))
		sequence++
	}
	a.apply(fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: id, Sha256: sum[:], Index: meta.GetAppliedIndex(), ClusterId: meta.GetClusterId(), Force: true,
		MadeWallMs: max(0, s.inspection.LastAt.UnixMilli()),
	}))
	if a.err != nil {
		return 0, fmt.Errorf("quarantine all keys: %w", a.err)
	}
	if err := s.stateMachine.View().Check(); err != nil {
		return 0, fmt.Errorf("check the recovered state: %w", err)
	}
	return a.index, nil
}

// offlineApplier applies commands as if they were log entries.
type offlineApplier struct {
	stateMachine         *fsm.StateMachine
	index, term, session uint64
	recovery             Recovery
	err                  error
}

// apply applies one command. It does nothing if an earlier command has failed.
func (a *offlineApplier) apply(cmd *fsmpb.Command) {
	if a.err != nil {
		return
	}
	cmd.WallMs = a.recovery.Now.UnixMilli()
	cmd.Version = fsm.CommandVersion
	if cmd.GetBeginSession() == nil {
		cmd.Session = a.session
		cmd.Caller = &fsmpb.Caller{Name: a.recovery.By, Role: "recovery"}
	}
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
	if err != nil {
		a.err = fmt.Errorf("encode: %w", err)
		return
	}
	a.index++
	results, err := a.stateMachine.Apply(a.index, a.term, entry)
	if err == nil {
		err = results[0].Err()
	}
	a.err = err
}
