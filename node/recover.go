package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/internal/datadir"
	"github.com/keysteward/keysteward/node/raftlog"
)

// Recovery holds the parameters of [Recover], which turns a stopped node into a single-member cluster.
type Recovery struct {
	DataDir string
	// Address is where other members reach the node after the recovery. If it is empty, the node keeps its address.
	Address string
	// By is the operator, for the audit record.
	By     string
	Logger *slog.Logger
	Now    time.Time
}

// Recovered is the result of a [Recovery].
type Recovered struct {
	// Before describes the data folder before the recovery. Copy is the path of a copy of that data.
	Before Inspection
	Copy   string
	// Term and Index identify the snapshot from which the node continues.
	Term, Index uint64
	Address     string
}

var errNotMember = errors.New("this node is not a member according to its own data: it was removed, or never joined")

// Recover makes a node the only member of its cluster after the quorum was lost. Every entry in its log counts as committed,
// and entries that only the other nodes had are lost. Nobody knows what the lost entries changed, so the state is treated
// like a restored backup: see quarantineAll. Recover copies the data before it changes anything. Recover can be repeated
// after any failure.
//
// The error wraps [ErrNotOwner] if another user owns the data.
func Recover(r Recovery) (done Recovered, err error) {
	if err := datadir.CheckOwner(r.DataDir, os.Geteuid()); err != nil {
		return done, err
	}
	s, err := openStopped(r.DataDir, r.Logger)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, s.folder.Close()) }()
	done.Before = s.found
	i := slices.IndexFunc(s.found.Members, func(m Member) bool { return m.ID == s.found.NodeID })
	if i < 0 {
		return done, fmt.Errorf("%s: %w", s.found.NodeID, errNotMember)
	}
	done.Address = r.Address
	if done.Address == "" {
		done.Address = s.found.Members[i].Address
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
	done.Term = max(s.found.CurrentTerm, s.found.LastTerm) + 1
	done.Index, err = s.quarantineAll(done.Term, r)
	if err != nil {
		return done, err
	}
	if err := s.replaceData(done); err != nil {
		return done, err
	}
	return done, s.folder.ForgetRestore()
}

// replaceData writes a snapshot with this node as the only member, and then empties the log. If the process crashes between
// these steps, the node can still start, because the snapshot is newer than the log.
func (s *stopped) replaceData(done Recovered) error {
	if err := s.folder.Stable.SetUint64([]byte(raftlog.KeyCurrentTerm), done.Term); err != nil {
		return fmt.Errorf("current term: %w", err)
	}
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(s.found.NodeID), Address: raft.ServerAddress(done.Address)}}}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(done.Address))
	defer func() { _ = trans.Close() }()
	sink, err := s.folder.Snapshots.Create(raft.SnapshotVersionMax, done.Index, done.Term, alone, done.Index, trans)
	if err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := (snapshot{view: s.machine.View()}).Persist(sink); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if s.found.FirstIndex == 0 {
		return nil
	}
	last, err := s.folder.Log.LastIndex()
	if err == nil {
		err = s.folder.Log.DeleteRange(s.found.FirstIndex, last)
	}
	if err != nil {
		return fmt.Errorf("empty the log: %w", err)
	}
	return s.folder.RecordCluster(s.found.ClusterID)
}
