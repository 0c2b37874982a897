// Package datadir manages the data folder of a member: its identity, its format, its stores and its
// free space. It verifies all data before any of it is used, and notices if the folder is replaced.
// It knows neither the member nor the state machine.
//
// DESIGN.md in this folder lists the files, and how each kind of damage is found.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// ErrNoData says that a folder contains no data of a cluster member.
var ErrNoData = errors.New("no data of a cluster member")

// Folder is a locked data folder.
type Folder struct {
	// Log, Stable and Snapshots are Raft's stores. They are nil until they are opened.
	Log       *raftlog.Store
	Stable    *stablestore.Store
	Snapshots raft.SnapshotStore

	path   string
	nodeID string
	// held keeps the folder's permanent files open. One of them is the lock file, so closing them
	// unlocks the folder.
	held *heldFiles
	// cluster records which cluster the node belongs to.
	cluster clusterRecord
	restore reportedRestore
}

// Open locks the data folder, creates it with mode 0700 if necessary, and reads or creates the
// node's ID. It does not create an ID in a folder that has other content: that content could belong
// to a node that has lost its ID file.
func Open(path, name string) (_ *Folder, err error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	// A folder that does not belong to this node is rejected before the lock file is created in it.
	if _, err := readID(path, name); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data folder: %w", err)
	}
	defer func() {
		if err != nil {
			_ = lock.Close()
		}
	}()
	switch err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		return nil, fmt.Errorf("%s: %w", path, ErrFolderInUse)
	case err != nil:
		return nil, fmt.Errorf("lock data folder: %w", err)
	}
	// The ID is read again, because the previous holder of the lock may have created it.
	id, err := readID(path, name)
	if err == nil && id == "" {
		id, err = newNodeID(path, name)
	}
	if err != nil {
		return nil, err
	}
	f := &Folder{path: path, nodeID: id, held: &heldFiles{}}
	err = errors.Join(f.held.add(path, filepath.Join(path, idFile)), f.readCluster(), f.readRestore())
	if err != nil {
		return nil, errors.Join(err, f.held.close())
	}
	f.held.files = append(f.held.files, lock)
	return f, nil
}

// OpenExisting locks the data folder of a stopped node, whatever that node's name is. The error
// wraps [ErrNoData] if no node has used the folder.
func OpenExisting(path string) (*Folder, error) {
	id, err := os.ReadFile(filepath.Join(path, idFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, ErrNoData)
	}
	if err != nil {
		return nil, fmt.Errorf("node ID: %w", err)
	}
	return Open(path, NameOf(strings.TrimSpace(string(id))))
}

// Path returns the path with which the folder was opened.
func (f *Folder) Path() string { return f.path }

// NodeID returns the ID that was created with the folder.
func (f *Folder) NodeID() string { return f.nodeID }

// Close closes the stores and unlocks the folder.
func (f *Folder) Close() error {
	var errs []error
	if f.Stable != nil {
		errs = append(errs, f.Stable.Close())
	}
	if f.Log != nil {
		errs = append(errs, f.Log.Close())
	}
	if err := f.held.close(); err != nil {
		errs = append(errs, fmt.Errorf("unlock data folder: %w", err))
	}
	return errors.Join(errs...)
}
