package raftlog

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// fullDisk rejects new files of one kind while it is full.
type fullDisk struct {
	vfs.FS

	kind string
	full atomic.Bool
}

func (d *fullDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if d.full.Load() && strings.HasSuffix(name, d.kind) {
		return nil, &fs.PathError{Op: "create", Path: name, Err: syscall.ENOSPC}
	}
	return d.FS.Create(name, category)
}

// within fails the test if do does not return in time.
func within(t *testing.T, what string, do func() error) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case err := <-done:
		return err
	case <-time.After(20 * time.Second):
		require.FailNow(t, what+" does not end")
		return nil
	}
}

// Opening a store that cannot be flushed returns an error instead of waiting, and works once there
// is space.
func TestOpenOnFullDisk(t *testing.T) {
	t.Parallel()
	dir := used(t)
	disk := &fullDisk{FS: vfs.Default, kind: ".sst"}
	disk.full.Store(true)
	var reported atomic.Pointer[error]
	err := within(t, "Open", func() error {
		_, err := openIn(disk, dir, quiet, func(err error) { reported.Store(&err) })
		return err
	})
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NotErrorIs(t, err, ErrDamaged)
	require.ErrorIs(t, *reported.Load(), syscall.ENOSPC)
	disk.full.Store(false)
	var s *Store
	require.Eventually(t, func() bool { // until the abandoned goroutine has closed the store
		s, err = Open(dir, quiet, func(error) {})
		return err == nil
	}, 20*time.Second, 10*time.Millisecond)
	require.NoError(t, s.Close())
	_, err = Verify(dir, want, quiet)
	require.NoError(t, err)
}

// Writers do not wait for a flush that fails repeatedly.
func TestFailedFlushBlocksNoWriter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, open(t, dir).Close())
	disk := &fullDisk{FS: vfs.Default, kind: ".sst"}
	var reported atomic.Int32
	s, err := openIn(disk, dir, quiet, func(error) { reported.Add(1) })
	require.NoError(t, err)
	disk.full.Store(true)
	last := uint64(0)
	err = within(t, "StoreLogs", func() error {
		for {
			var logs []*raft.Log
			for range 64 {
				last++
				logs = append(logs, &raft.Log{Index: last, Term: 1, Data: make([]byte, 512<<10)})
			}
			if err := s.StoreLogs(logs); err != nil {
				return err
			}
		}
	})
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorIs(t, s.SetUint64([]byte(KeyCurrentTerm), 7), syscall.ENOSPC, "nothing is written any more")
	require.NoError(t, within(t, "Close", s.Close))
	require.EqualValues(t, 1, reported.Load())
}

// The callback for failed writes is called before the store reacts to the error.
func TestFailedWriteCallsItsCallbackFirst(t *testing.T) {
	t.Parallel()
	disk := &fullDisk{FS: vfs.Default, kind: ".log"}
	var said firstError
	w := reportingFS{FS: disk, fail: said.fail}
	f, err := w.Create(filepath.Join(t.TempDir(), "1.log"), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write([]byte("x"))
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, said.failure())
	require.NoError(t, f.Close())
	_, err = f.Write([]byte("x"))
	require.ErrorIs(t, said.failure(), fs.ErrClosed)
	require.Error(t, err)
	said = firstError{}
	disk.full.Store(true)
	_, err = w.Create(filepath.Join(t.TempDir(), "2.log"), vfs.WriteCategoryUnspecified)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorIs(t, said.failure(), syscall.ENOSPC)
}

// Large batches are written in parts.
func TestLargeBatchesAreSplit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	var logs []*raft.Log
	for i := range uint64(32) {
		logs = append(logs, &raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 1<<20)})
	}
	require.NoError(t, s.SetUint64([]byte(KeyCurrentTerm), 1))
	require.NoError(t, s.StoreLogs(logs))
	require.NoError(t, s.Close())
	found, err := Verify(dir, Expected{}, quiet)
	require.NoError(t, err)
	require.Equal(t, Found{Entries: 32, Last: 32, LastTerm: 1, Term: 1}, found)
}

// A failed creation leaves no files, because the disk can be full.
func TestFailedCreationLeavesNoFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	disk := &fullDisk{FS: vfs.Default, kind: ".log"}
	disk.full.Store(true)
	err := createStore(disk, dir, quiet)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Empty(t, files(t, dir))
	require.NoDirExists(t, filepath.Join(dir, Folder))
}

// A disk error that makes the store panic is not reported as damage, because operators would
// replace the folder.
func TestDiskPanicIsNotReportedAsDamage(t *testing.T) {
	t.Parallel()
	err := catchPanic(func() error { panic(&fs.PathError{Op: "sync", Path: "x", Err: syscall.EIO}) })
	require.ErrorIs(t, err, syscall.EIO)
	require.NotErrorIs(t, err, ErrDamaged)
	require.ErrorIs(t, catchPanic(func() error { panic("odd") }), ErrDamaged)
	require.ErrorIs(t, catchPanic(func() error { panic(errors.New("odd")) }), ErrDamaged)
}
