package node

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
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
	if err := checkOwner(r.DataDir, os.Geteuid()); err != nil {
		return done, err
	}
	s, err := openStopped(r.DataDir, r.Logger)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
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
	done.Copy, err = s.copyData(r.Now)
	if err != nil {
		return done, fmt.Errorf("copy the data folder: %w", err)
	}
	if err := s.writable(r.Logger); err != nil {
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
	return done, s.folder.forgetRestore()
}

// replaceData writes a snapshot with this node as the only member, and then empties the log. If the process crashes between
// these steps, the node can still start, because the snapshot is newer than the log.
func (s *stopped) replaceData(done Recovered) error {
	if err := s.stable.SetUint64([]byte(raftlog.KeyCurrentTerm), done.Term); err != nil {
		return fmt.Errorf("current term: %w", err)
	}
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(s.found.NodeID), Address: raft.ServerAddress(done.Address)}}}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(done.Address))
	defer func() { _ = trans.Close() }()
	sink, err := s.snapshots.Create(raft.SnapshotVersionMax, done.Index, done.Term, alone, done.Index, trans)
	if err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := (snapshot{view: s.machine.View()}).Persist(sink); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	if s.found.FirstIndex == 0 {
		return nil
	}
	last, err := s.log.LastIndex()
	if err == nil {
		err = s.log.DeleteRange(s.found.FirstIndex, last)
	}
	if err != nil {
		return fmt.Errorf("empty the log: %w", err)
	}
	return s.folder.recordCluster(s.found.ClusterID, false)
}

// copyData copies everything that a recovery changes into a new subfolder.
func (s *stopped) copyData(now time.Time) (string, error) {
	from := s.folder.path
	if err := s.checkSpace(from); err != nil {
		return "", err
	}
	unique := make([]byte, 2)
	_, _ = rand.Read(unique) // Read never fails.
	to := filepath.Join(from, "before-recovery-"+now.UTC().Format("20060102T150405Z")+"-"+hex.EncodeToString(unique))
	for _, part := range recoveredParts {
		err := filepath.WalkDir(filepath.Join(from, part), func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) && d == nil {
				return nil
			}
			if err != nil || d.IsDir() {
				return err
			}
			relative, err := filepath.Rel(from, path)
			if err != nil {
				return err
			}
			return copyDurably(path, filepath.Join(to, relative))
		})
		if err != nil {
			return "", err
		}
	}
	return to, errors.Join(atomicfile.SyncFolder(to), atomicfile.SyncFolder(from))
}

// recoveredParts lists the files and folders that a recovery changes, and the other files that are needed to undo a
// recovery.
var recoveredParts = []string{idFile, clusterFile, restoreFile, formatFile, stablestore.File, raftlog.Folder, snapshotsFolder}

// checkSpace checks that the copy and the new snapshot fit on the disk.
func (s *stopped) checkSpace(folder string) error {
	var need uint64
	for _, part := range recoveredParts {
		err := filepath.WalkDir(filepath.Join(folder, part), func(_ string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return nil //nolint:nilerr // missing files need no space
			}
			info, err := d.Info()
			if err == nil {
				need += uint64(info.Size()) //nolint:gosec // not negative
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	have, err := statfs(folder)
	if err != nil {
		return err
	}
	need *= 2
	if have.free < need {
		return fmt.Errorf("%s: %s required, %s free: %w", folder, bytesText(need), bytesText(have.free), errNoSpace)
	}
	return nil
}

var errNoSpace = errors.New("not enough disk space")

func copyDurably(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	err = errors.Join(err, out.Sync(), out.Close())
	if err != nil {
		return err
	}
	return atomicfile.SyncFolder(filepath.Dir(to))
}
