package node

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// ErrNoData says that a folder contains no data of a cluster member.
var ErrNoData = errors.New("no data of a cluster member")

// Inspection is the content of a stopped node's data folder.
type Inspection struct {
	NodeID    string
	ClusterID string
	// Members are the members of the newest configuration in the log, which may not be committed.
	Members []Member
	// LastTerm and LastIndex identify the newest log entry. To find the node with the most recent data, compare LastTerm first
	// and then LastIndex.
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

// stopped is the locked data folder of a stopped node.
type stopped struct {
	folder *folder
	log    *raftlog.Store
	// stable is nil until writable is called.
	stable    *stablestore.Store
	snapshots raft.SnapshotStore
	machine   *fsm.StateMachine
	found     Inspection
}

// Inspect reads the data folder of a stopped node and changes nothing. The error wraps
// [ErrFolderInUse] if a node uses it and [ErrNoData] if there is nothing to inspect.
func Inspect(dataDir string, log *slog.Logger) (Inspection, error) {
	s, err := openStopped(dataDir, log)
	if err != nil {
		return Inspection{}, err
	}
	return s.found, s.close()
}

func openStopped(dataDir string, log *slog.Logger) (_ *stopped, err error) {
	id, err := os.ReadFile(filepath.Join(dataDir, idFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", dataDir, ErrNoData)
	}
	if err != nil {
		return nil, withNextStep(fmt.Errorf("node ID: %w", err))
	}
	s := &stopped{}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	s.folder, err = openFolder(dataDir, NameOf(strings.TrimSpace(string(id))))
	if err != nil {
		return nil, withNextStep(err)
	}
	if err := s.folder.verifyStopped(log); err != nil {
		return nil, withNextStep(err)
	}
	if _, err := os.Stat(filepath.Join(dataDir, raftlog.Folder)); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", dataDir, ErrNoData, err)
	}
	s.log, err = raftlog.OpenReadOnly(dataDir, log, func(error) {})
	if err != nil {
		return nil, err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dataDir, DefaultSnapshotsKept, raftLogger(log, func() bool { return false }))
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	s.snapshots = snapshotStore{SnapshotStore: snapshots, folder: filepath.Join(dataDir, snapshotsFolder), held: s.folder.held}
	return s, s.read()
}

// writable opens the log and the stable store for writing.
func (s *stopped) writable(log *slog.Logger) error {
	err := s.log.Close()
	s.log = nil
	if err == nil {
		s.log, err = raftlog.Open(s.folder.path, log, func(error) {})
	}
	if err == nil {
		s.stable, err = s.folder.openStable(s.log, log, func(error) {})
	}
	return err
}

func (s *stopped) close() error {
	var errs []error
	if s.stable != nil {
		errs = append(errs, s.stable.Close())
	}
	if s.log != nil {
		errs = append(errs, s.log.Close())
	}
	if s.folder != nil {
		errs = append(errs, s.folder.close())
	}
	return errors.Join(errs...)
}

// read restores the newest intact snapshot and applies the log after it.
func (s *stopped) read() error {
	f := &s.found
	f.NodeID = s.folder.nodeID
	var err error
	f.FirstIndex, err = s.log.FirstIndex()
	if err != nil {
		return fmt.Errorf("first log entry: %w", err)
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return fmt.Errorf("last log entry: %w", err)
	}
	f.CurrentTerm, err = s.log.GetUint64([]byte(raftlog.KeyCurrentTerm))
	if err != nil && !errors.Is(err, raftlog.ErrNotFound) {
		return fmt.Errorf("current term: %w", err)
	}
	if err := s.restore(); err != nil {
		return err
	}
	if last == 0 && f.SnapshotIndex == 0 {
		return fmt.Errorf("%s: %w", s.folder.path, ErrNoData)
	}
	if err := s.replay(last); err != nil {
		return err
	}
	var newest raft.Log
	if s.log.GetLog(f.LastIndex, &newest) == nil {
		f.LastAt = newest.AppendedAt
	}
	f.View = s.machine.View()
	f.ClusterID, _ = s.folder.read()
	if f.View.Meta().GetClusterId() != "" {
		f.ClusterID = f.View.Meta().GetClusterId()
	}
	return nil
}

func (s *stopped) restore() error {
	f := &s.found
	list, err := s.snapshots.List() // The newest snapshot comes first.
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	var failures []error
	for _, meta := range list {
		s.machine = fsm.New()
		if err := s.restoreOne(meta.ID); err != nil {
			failures = append(failures, fmt.Errorf("snapshot %s: %w", meta.ID, err))
			continue
		}
		f.SnapshotIndex = meta.Index
		f.SnapshotTerm = meta.Term
		f.LastIndex = meta.Index
		f.LastTerm = meta.Term
		f.Members = membersOf(meta.Configuration)
		return nil
	}
	s.machine = fsm.New()
	if f.FirstIndex == 1 { // The log is complete, so no snapshot is needed.
		return nil
	}
	return errors.Join(failures...)
}

func (s *stopped) restoreOne(id string) error {
	_, in, err := s.snapshots.Open(id)
	if err != nil {
		return err
	}
	err = s.machine.Restore(in)
	if err == nil {
		_, err = io.Copy(io.Discard, in)
	}
	return errors.Join(err, in.Close())
}

// replay applies the log entries after the snapshot.
func (s *stopped) replay(last uint64) error {
	f := &s.found
	for index := f.SnapshotIndex + 1; index <= last; index++ {
		var entry raft.Log
		if err := s.log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("log entry %d: %w", index, err)
		}
		switch entry.Type {
		case raft.LogCommand:
			if _, err := s.machine.Apply(entry.Index, entry.Term, entry.Data); err != nil {
				return err
			}
		case raft.LogConfiguration:
			f.Members = membersOf(raft.DecodeConfiguration(entry.Data))
		default:
		}
		f.LastIndex = entry.Index
		f.LastTerm = entry.Term
	}
	return nil
}

func membersOf(c raft.Configuration) (list []Member) {
	for _, s := range c.Servers {
		list = append(list, Member{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return list
}
