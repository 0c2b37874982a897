package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/failpoint"
)

// Folder is the store's folder in a node's data folder.
const Folder = "raft"

// ErrNotFound says that a value was never set. The text must not change, because Raft recognizes
// the error by its text.
var ErrNotFound = errors.New("not found")

var errExtensions = errors.New("log entry extensions are not supported")

// HeldFiles returns the paths that are never replaced while the store is open. The node watches
// them to detect that its data folder was deleted or replaced.
func HeldFiles(dataDir string) []string {
	path := filepath.Join(dataDir, Folder)
	return []string{path, filepath.Join(path, markFile)}
}

// Store is the Raft log on disk. Stored entries and values survive a power failure.
//
// The first failed write is reported to the fail function that was passed to Open, and nothing is
// written after it. Raft itself would ignore the failure, so a node that cannot write could be
// elected leader again and again.
type Store struct {
	path string
	disk vfs.FS
	fail func(error)
	db   *pebble.DB

	// first and last are the indexes of the oldest and the newest entry. Both are 0 if the log is
	// empty.
	first, last atomic.Uint64

	// failed is the first fatal error that the store has reported, or nil.
	failed atomic.Pointer[error]
	// writing is held during every change, and guards marker and broken.
	writing sync.Mutex
	marker  *marker
	// broken says why nothing can be written any more, or is nil.
	broken error

	// reading is the lock for the closed flag. It is held while an entry is read, because Pebble
	// panics on a read after Close.
	reading sync.RWMutex
	closed  bool

	// purge is the latest removal of deleted entries from the files, which may still be running. It
	// is guarded by the mutex writing.
	purge *purge
}

var (
	_ raft.LogStore    = (*Store)(nil)
	_ raft.StableStore = (*Store)(nil)
)

// Open opens the store of a data folder, or creates it. Call [Verify] first. fail receives the
// first error that must stop the node. It can be called from any goroutine, and must not call the
// store.
func Open(dataDir string, log *slog.Logger, fail func(error)) (*Store, error) {
	return openIn(vfs.Default, dataDir, log, fail)
}

func openIn(disk vfs.FS, dataDir string, log *slog.Logger, fail func(error)) (*Store, error) {
	s := &Store{path: filepath.Join(dataDir, Folder), disk: disk}
	var once sync.Once
	s.fail = func(err error) {
		once.Do(func() {
			s.failed.Store(&err)
			fail(err)
		})
	}
	err := createStore(disk, dataDir, log)
	if err == nil {
		err = s.open(false, log)
	}
	if err == nil {
		err = s.initMarker()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open log %s: %w", s.path, err), s.Close())
	}
	return s, nil
}

// OpenReadOnly opens an existing store for reading.
func OpenReadOnly(dataDir string, log *slog.Logger, fail func(error)) (*Store, error) {
	s := &Store{path: filepath.Join(dataDir, Folder), disk: vfs.Default, fail: fail}
	s.broken = s.writeError(errReadOnly)
	if err := s.open(true, log); err != nil {
		return nil, errors.Join(fmt.Errorf("open log %s: %w", s.path, err), s.Close())
	}
	return s, nil
}

var errReadOnly = errors.New("opened read-only")

func (s *Store) open(readOnly bool, log *slog.Logger) (err error) {
	s.db, err = openOn(s.disk, s.path, readOnly, log, func(err error) { s.fail(s.writeError(err)) })
	if err != nil {
		return err
	}
	return s.readBounds()
}

func (s *Store) initMarker() error {
	m, err := s.currentMark()
	if err == nil {
		s.marker, err = openMarker(s.path, m)
	}
	return err
}

// readBounds reads the first and last index of the log.
func (s *Store) readBounds() error {
	first, last, err := bounds(s.db, entryKey(0), []byte{kindEntry + 1})
	if err == nil {
		s.first.Store(first)
		s.last.Store(last)
	}
	return err
}

// currentMark reads from the store what the MARK file must record: the last entry's index and term,
// the current term, and the term of the last vote.
func (s *Store) currentMark() (m mark, err error) {
	m.last = s.last.Load()
	if m.last > 0 {
		var l raft.Log
		if err := s.GetLog(m.last, &l); err != nil {
			return m, err
		}
		m.lastTerm = l.Term
	}
	for name, v := range map[string]*uint64{KeyCurrentTerm: &m.term, KeyLastVoteTerm: &m.voteTerm} {
		*v, err = s.GetUint64([]byte(name))
		if err != nil && !errors.Is(err, ErrNotFound) {
			return m, err
		}
	}
	return m, nil
}

// bounds returns the first and the last index in a range of keys. Both are 0 if the range is empty.
func bounds(db *pebble.DB, from, below []byte) (first, last uint64, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: below})
	if err != nil {
		return 0, 0, err
	}
	if it.First() {
		first = binary.BigEndian.Uint64(it.Key()[1:])
	}
	if it.Last() {
		last = binary.BigEndian.Uint64(it.Key()[1:])
	}
	return first, last, errors.Join(it.Error(), it.Close())
}

// Close closes the store.
func (s *Store) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.purge.stop()
	s.reading.Lock()
	defer s.reading.Unlock()
	s.closed = true
	var err error
	if s.db != nil {
		err = catchPanic(s.db.Close)
	}
	if s.broken != nil && !errors.Is(s.broken, errReadOnly) {
		err = nil // The failure was already reported.
	}
	s.broken = s.writeError(os.ErrClosed)
	if s.marker != nil {
		err = errors.Join(err, s.marker.file.Close())
	}
	return err
}

func (s *Store) writeError(err error) error { return fmt.Errorf("write log %s: %w", s.path, err) }

// withWriteLock runs a callback that writes to the store, while holding the write lock. Once a
// write has failed, withWriteLock returns that error without running the callback.
func (s *Store) withWriteLock(do func() error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	// A failure outside of a write, such as a failed background flush, also ends all writing.
	if failed := s.failed.Load(); s.broken == nil && failed != nil {
		s.broken = *failed
	}
	if s.broken != nil {
		return s.broken
	}
	if err := failpoint.Write(func() error { return catchPanic(do) }); err != nil {
		s.broken = s.writeError(err)
		s.fail(s.broken)
	}
	return s.broken
}

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) { return s.first.Load(), nil }

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) { return s.last.Load(), nil }

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. A large batch is written in parts, so an error or a power
// failure can leave only its first entries stored.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	for _, l := range logs {
		if len(l.Extensions) > 0 {
			return errExtensions
		}
	}
	return s.withWriteLock(func() error {
		for len(logs) > 0 {
			n := 0
			bytes := 0
			for n < len(logs) && bytes < partBytes {
				bytes += len(logs[n].Data)
				n++
			}
			if err := s.append(logs[:n]); err != nil {
				return err
			}
			logs = logs[n:]
		}
		return nil
	})
}

// append atomically writes entries at the end of the log.
func (s *Store) append(logs []*raft.Log) error {
	batch := s.db.NewBatch()
	defer func() { _ = batch.Close() }()
	for _, l := range logs {
		op := batch.SetDeferred(1+indexBytes, headerBytes+len(l.Data))
		putEntry(op.Key, op.Value, l)
		if err := op.Finish(); err != nil {
			return err
		}
	}
	if err := batch.Commit(pebble.Sync); err != nil {
		return err
	}
	if s.last.Load() == 0 {
		s.first.Store(logs[0].Index)
	}
	newest := logs[len(logs)-1]
	s.last.Store(newest.Index)
	m := s.marker.mark
	m.last = newest.Index
	m.lastTerm = newest.Term
	return s.marker.raise(m)
}

// TestWrite makes a write that changes nothing, and waits until it is on disk. It takes as long as
// storing an entry would.
func (s *Store) TestWrite() error {
	return s.withWriteLock(func() error { return s.db.LogData(nil, pebble.Sync) })
}

// GetLog implements raft.LogStore. A damaged entry stops the node, because Raft would otherwise
// retry endlessly or panic.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return fmt.Errorf("read log %s: %w", s.path, os.ErrClosed)
	}
	key := entryKey(index)
	value, release, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return raft.ErrLogNotFound
	}
	if err == nil {
		err = errors.Join(readEntry(key, value, l), release.Close())
	}
	if err != nil {
		err = fmt.Errorf("read log %s: %w", s.path, err)
		s.fail(err)
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (s *Store) DeleteRange(from, to uint64) error {
	return s.withWriteLock(func() error {
		if last := s.last.Load(); from <= last && last <= to {
			_, lastRemaining, err := bounds(s.db, entryKey(0), entryKey(from))
			if err == nil {
				err = s.lowerMark(lastRemaining)
			}
			if err != nil {
				return err
			}
		}
		if err := s.db.DeleteRange(entryKey(from), entryKey(to+1), pebble.Sync); err != nil {
			return err
		}
		if from <= s.first.Load() {
			s.startPurge(to)
		}
		return s.readBounds()
	})
}

// lowerMark prepares for deleting entries from the end of the log. It lowers the high-water mark in
// the MARK file, so that the shorter log is not mistaken for data loss. last is the index of the
// last remaining entry, or 0 if the log will be empty.
func (s *Store) lowerMark(last uint64) error {
	m := s.marker.mark
	m.last = last
	m.lastTerm = 0
	if last > 0 {
		var l raft.Log
		if err := s.GetLog(last, &l); err != nil {
			return err
		}
		m.lastTerm = l.Term
	}
	return s.marker.lower(m)
}
