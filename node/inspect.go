package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/raftlog"
)

// Inspection is the content of a stopped node's data folder.
type Inspection struct {
	NodeID    string
	ClusterID string
	// OutdatedCopy is true if the folder is marked, because another process ran with its node ID.
	OutdatedCopy bool
	// Members are the members of the newest configuration in the log, which may not be committed.
	Members []Member
	// LastTerm and LastIndex identify the newest log entry. To find the node with the most recent
	// data, compare LastTerm first and then LastIndex.
	LastTerm, LastIndex uint64
	// LastAt is when the leader appended that entry, or zero if that is unknown.
	LastAt time.Time
	// CurrentTerm is the highest term that the node knows.
	CurrentTerm uint64
	// FirstIndex is the index of the oldest log entry, or 0 if the log is empty.
	FirstIndex uint64
	// SnapshotTerm and SnapshotIndex identify the newest readable snapshot.
	SnapshotTerm, SnapshotIndex uint64
	// View is the state with the whole log applied, including entries that may not be
	// committed.
	View *fsm.View
}

// stoppedNode is the locked data folder of a stopped node.
type stoppedNode struct {
	folder       *datadir.Folder
	stateMachine *fsm.StateMachine
	inspection   Inspection
}

// Inspect reads the data folder of a stopped node and changes nothing. The error wraps
// [datadir.ErrFolderInUse] if a node uses it and [datadir.ErrNoData] if there is nothing to inspect.
func Inspect(dataDir string, log *slog.Logger) (Inspection, error) {
	s, err := openStopped(dataDir, log)
	if err != nil {
		return Inspection{}, err
	}
	return s.inspection, s.folder.Close()
}

func openStopped(dataDir string, log *slog.Logger) (*stoppedNode, error) {
	folder, err := datadir.OpenExisting(dataDir)
	if err != nil {
		return nil, datadir.WithNextStep(err)
	}
	s := &stoppedNode{folder: folder}
	err = folder.OpenStoresReadOnly(offlineStores(log))
	if err == nil {
		err = s.read()
	}
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return s, nil
}

// offlineStores returns the settings for the stores of a stopped node. These stores return every
// error to their caller, so the Failed callback does nothing.
func offlineStores(log *slog.Logger) datadir.StoreConfig {
	return datadir.StoreConfig{
		Logger: log, RaftLogger: consensus.NewLogger(log, func() bool { return false }),
		SnapshotsKept: DefaultSnapshotsKept, Failed: func(error) {},
	}
}

// read restores the newest intact snapshot and applies the log after it.
func (s *stoppedNode) read() error {
	found := &s.inspection
	found.NodeID = s.folder.NodeID()
	var err error
	found.OutdatedCopy, err = s.folder.Outdated()
	if err != nil {
		return err
	}
	found.FirstIndex, err = s.folder.Log.FirstIndex()
	if err != nil {
		return fmt.Errorf("first log entry: %w", err)
	}
	last, err := s.folder.Log.LastIndex()
	if err != nil {
		return fmt.Errorf("last log entry: %w", err)
	}
	found.CurrentTerm, err = s.folder.Log.GetUint64([]byte(raftlog.KeyCurrentTerm))
	if err != nil && !errors.Is(err, raftlog.ErrNotFound) {
		return fmt.Errorf("current term: %w", err)
	}
	if err := s.restore(); err != nil {
		return err
	}
	if last == 0 && found.SnapshotIndex == 0 {
		return fmt.Errorf("%s: %w", s.folder.Path(), datadir.ErrNoData)
	}
	if err := s.replay(last); err != nil {
		return err
	}
	var newest raft.Log
	if s.folder.Log.GetLog(found.LastIndex, &newest) == nil {
		found.LastAt = newest.AppendedAt
	}
	found.View = s.stateMachine.View()
	found.ClusterID, _ = s.folder.Cluster()
	if found.View.Meta().GetClusterId() != "" {
		found.ClusterID = found.View.Meta().GetClusterId()
	}
	return nil
}

func (s *stoppedNode) restore() error {
	found := &s.inspection
	list, err := s.folder.Snapshots.List() // The newest snapshot comes first.
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	var failures []error
	for _, meta := range list {
		s.stateMachine = fsm.New()
		if err := s.restoreOne(meta.ID); err != nil {
			failures = append(failures, fmt.Errorf("snapshot %s: %w", meta.ID, err))
			continue
		}
		found.SnapshotIndex = meta.Index
		found.SnapshotTerm = meta.Term
		found.LastIndex = meta.Index
		found.LastTerm = meta.Term
		found.Members = membersOf(meta.Configuration)
		return nil
	}
	s.stateMachine = fsm.New()
	if found.FirstIndex == 1 { // The log is complete, so no snapshot is needed.
		return nil
	}
	return errors.Join(failures...)
}

func (s *stoppedNode) restoreOne(id string) error {
	_, in, err := s.folder.Snapshots.Open(id)
	if err != nil {
		return err
	}
	err = s.stateMachine.Restore(in)
	if err == nil {
		_, err = io.Copy(io.Discard, in)
	}
	return errors.Join(err, in.Close())
}

// replay applies the log entries after the snapshot.
func (s *stoppedNode) replay(last uint64) error {
	found := &s.inspection
	for index := found.SnapshotIndex + 1; index <= last; index++ {
		var entry raft.Log
		if err := s.folder.Log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("log entry %d: %w", index, err)
		}
		switch entry.Type {
		case raft.LogCommand:
			if _, err := s.stateMachine.Apply(entry.Index, entry.Term, entry.Data); err != nil {
				return err
			}
		case raft.LogConfiguration:
			found.Members = membersOf(raft.DecodeConfiguration(entry.Data))
		default:
		}
		found.LastIndex = entry.Index
		found.LastTerm = entry.Term
	}
	return nil
}

func membersOf(c raft.Configuration) (list []Member) {
	for _, s := range c.Servers {
		list = append(list, Member{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return list
}
