package stablestore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/raftlog"
)

// File is the store's name in a member's data folder.
const File = "stable.db"

// lockTimeout bounds the wait for another process that uses the file.
const lockTimeout = time.Second

// Store is a member's raft.StableStore. Values survive a power failure.
type Store struct {
	path string
	db   *raftboltdb.BoltStore
	copy raft.StableStore
	fail func(error)

	mu sync.Mutex
	// broken is the error of the first failed write. Nothing is written to the file after it.
	broken error
}

var _ raft.StableStore = (*Store)(nil)

// Open opens the store of a data folder. The store must exist; see [Create]. Every value is first
// written to a second store, which is passed as copied. The callback fail receives the error of the
// first failed write, and of every failed read.
func Open(dataDir string, copied raft.StableStore, fail func(error)) (*Store, error) {
	s := &Store{path: filepath.Join(dataDir, File), copy: copied, fail: fail}
	if err := checkExists(s.path); err != nil {
		return nil, err
	}
	var err error
	s.db, err = openFile(s.path, false)
	return s, err
}

// checkExists returns an error if the file is missing or empty, because bolt would silently
// initialize such a file.
func checkExists(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s, which stores the Raft term and vote, is missing", raftlog.ErrDamaged, path)
	case err == nil && info.Size() == 0:
		return fmt.Errorf("%w: %s, which stores the Raft term and vote, is empty", raftlog.ErrDamaged, path)
	}
	return err
}

func openFile(path string, readOnly bool) (db *raftboltdb.BoltStore, err error) {
	err = catchPanic(path, func() error {
		db, err = raftboltdb.New(raftboltdb.Options{
			Path:        path,
			BoltOptions: &bbolt.Options{ReadOnly: readOnly, Timeout: lockTimeout},
		})
		return err
	})
	return db, err
}

// Set implements raft.StableStore.
func (s *Store) Set(name, value []byte) error {
	if err := s.copy.Set(name, value); err != nil {
		return err
	}
	return s.setRecord(name, value)
}

func (s *Store) setRecord(name, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		return s.broken
	}
	if err := catchPanic(s.path, func() error { return s.db.Set(name, raftlog.AddChecksum(name, value)) }); err != nil {
		s.broken = err
		s.fail(err)
	}
	failpoint.Synced(2) // Bolt syncs its pages, and then its meta page.
	return s.broken
}

// Get implements raft.StableStore. The error is raftlog.ErrNotFound for values that were
// never set.
func (s *Store) Get(name []byte) ([]byte, error) {
	value, err := get(s.path, s.db, name)
	if err != nil && !errors.Is(err, raftlog.ErrNotFound) {
		s.fail(err)
	}
	return value, err
}

func getRecord(path string, db *raftboltdb.BoltStore, name []byte) (value []byte, err error) {
	err = catchPanic(path, func() error {
		stored, err := db.Get(name)
		if err == nil {
			value, err = raftlog.VerifyChecksum(name, stored)
		}
		return err
	})
	return value, err
}

// SetUint64 implements raft.StableStore.
func (s *Store) SetUint64(name []byte, v uint64) error {
	return s.Set(name, binary.BigEndian.AppendUint64(nil, v))
}

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(name []byte) (uint64, error) {
	value, err := s.Get(name)
	if err != nil {
		return 0, err
	}
	return raftlog.Number(name, value)
}

// Close closes the file. The second store, which was passed to [Open] to hold a copy of the values,
// stays open.
func (s *Store) Close() error {
	if s.db == nil {
		return nil
	}
	return catchPanic(s.path, s.db.Close)
}

// catchPanic runs the callback, and adds the file's name to any error. It also turns panics and
// memory faults into errors, because bolt causes them when it reads a damaged file.
func catchPanic(path string, do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %s: %v", raftlog.ErrDamaged, path, p)
		}
	}()
	err = do()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		// Raft recognizes this error by its text, so it must not be wrapped.
		return raftlog.ErrNotFound
	case errors.Is(err, bolterrors.ErrTimeout), errors.Is(err, bolterrors.ErrDatabaseNotOpen):
	default:
		err = raftlog.AsDamaged(err)
	}
	return fmt.Errorf("access the Raft term and vote in %s: %w", path, err)
}
